import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { resume, stop } from '../../../cli/stops/commands.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

it.each([
  ['a joined emoji', 'ann 👩\u200d💻'],
  ['a Persian non-joiner', 'علی\u200cرضا'],
  ['a direction override and shell syntax', "\u202e%s'$(id)"],
  ['many invisible characters', 'a\u200b'.repeat(64)],
])('the printed resume command lifts the stop on a user with %s', async (_, user) => {
  const env = { XDG_STATE_HOME: folderOf({}).path };
  const { out } = await invoke(stop, ['--user', user], env);
  const [, flags = ''] = /flyball resume (.*)\n$/.exec(out) ?? [];
  expect(flags).not.toMatch(/[\p{Cc}\p{Cf}]/u);
  const words = execFileSync('sh', ['-c', `printf '%s\\0' ${flags}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);
  expect(words).toEqual(['--user', user]);
  expect((await invoke(resume, words, env)).code).toBe(0);
});
