import { existsSync, readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { EXIT } from '../../../cli/command/command.ts';
import { rename } from '../../../cli/naming/rename.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

it('fails, and writes nothing, if the old name has no saved usage', async () => {
  const { path } = folderOf({});
  expect(await invoke(rename, ['nod', 'review'], { XDG_STATE_HOME: path })).toEqual({
    code: EXIT.problems,
    out: '',
    err: expect.stringMatching(/no saved usage of agent "nod" .*\nhint: .*flyball usage\n$/s),
  });
  expect(readdirSync(path)).toEqual([]);
});

it('rejects a --state folder that does not exist, and does not create it', async () => {
  const state = folderOf({}).pathOf('nope');
  expect(await invoke(rename, ['node', 'review', '--state', state])).toMatchObject({
    code: EXIT.usage,
    err: expect.stringContaining(`${state} does not exist`),
  });
  expect(existsSync(state)).toBe(false);
});

it('succeeds if the rename is repeated after the old usage has expired', async () => {
  const { path } = folderOf({ 'agent-names/node+review.copied': '' });
  expect((await invoke(rename, ['node', 'review', '--state', path])).code).toBe(EXIT.ok);
});
