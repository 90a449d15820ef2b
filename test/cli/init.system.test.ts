import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { expect, it } from 'vitest';
import { init } from '../../cli/init/command.ts';
import { readPolicyFiles } from '../../cli/policy/policy-directory.ts';
import { folderOf, temporaryFolder } from '../temporary-folder.ts';
import { FLYBALL, flyball } from './flyball.ts';
import { invoke } from './invoke.ts';

const policyWith = (micros: number, calls: number, restrictedTools: readonly string[]) => ({
  warnings: [],
  policies: [
    {
      limits: [{ bound: { limit: micros } }, { bound: { rates: [{ limit: calls, strict: true }] } }],
      restrictedTools,
    },
  ],
});

it('writes the defaults when there is no terminal', async () => {
  const path = `${temporaryFolder()}/new/policies`;
  expect(await invoke(init, [path])).toMatchObject({ code: 0, err: '' });
  expect(await readPolicyFiles(path)).toMatchObject(policyWith(5e6, 60, []));
});

it('prompts on a terminal for values not set by flags, and again after invalid input', async () => {
  const path = temporaryFolder();
  const words = ['-qec', `'${FLYBALL}' init '${path}' --calls-per-minute 7`, '/dev/null'];
  const { out } = await flyball(words, { file: 'script', input: 'lots\n$2.50\nno, delete_*\n' });
  expect(out.match(/Dollars per day/g)).toHaveLength(2);
  expect(out).not.toContain('Model calls');
  expect(await readPolicyFiles(path)).toMatchObject(policyWith(2.5e6, 7, ['no', 'delete_*']));
});

it('does not overwrite files or follow symlinks', async () => {
  const folder = folderOf({ 'limits.yaml': 'mine' });
  symlinkSync(folder.pathOf('elsewhere'), folder.pathOf('link.yaml'));
  expect(await invoke(init, [folder.path])).toMatchObject({
    code: 1,
    err: expect.stringContaining('exists'),
  });
  expect((await invoke(init, [folder.pathOf('link.yaml')])).code).toBe(1);
  expect(readFileSync(folder.pathOf('limits.yaml'), 'utf8')).toBe('mine');
  expect(existsSync(folder.pathOf('elsewhere'))).toBe(false);
});

it.each([
  'limits.json',
  'limits.YAML',
])('rejects the file name %s instead of treating it as a folder', async (name) => {
  const path = folderOf().pathOf(name);
  expect(await invoke(init, [path])).toMatchObject({ code: 2, err: expect.stringContaining('.yaml') });
  expect(existsSync(path)).toBe(false);
});

it('reports an invalid flag and writes nothing', async () => {
  const folder = folderOf();
  const end = await invoke(init, [folder.path, '--calls-per-minute', '10K']);
  expect(end).toMatchObject({ code: 2, err: expect.stringMatching(/--calls-per-minute: .*10k/) });
  expect(existsSync(folder.pathOf('limits.yaml'))).toBe(false);
});
