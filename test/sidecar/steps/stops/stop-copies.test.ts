// The stops of a process whose state folder is not the user's.

import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { StopAction } from '../../../../core/stops/stop-action.ts';
import { MachineStopFiles } from '../../../../sidecar/steps/stops/machine-stop-files.ts';
import { replay, StopFile } from '../../../../sidecar/steps/stops/stop-file.ts';
import { actionOf } from '../../../core/stops/actions.ts';
import { temporaryFolder } from '../../../temporary-folder.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';

const stopAt = (atMs: number) => actionOf({ agent: 'coder' }, { atMs });
const resumeAt = (atMs: number) => actionOf({ agent: 'coder' }, { atMs, kind: 'resume' });

async function folderWith(actions: readonly StopAction[]): Promise<string> {
  const folder = temporaryFolder();
  for (const action of actions) await new StopFile(folder).append(action);
  return folder;
}

/** Reads the stops as a process does at its start. */
async function start(userFolder: string, folder: string) {
  const result = { isStopped: false, warnings: [] as string[] };
  await MachineStopFiles.of(
    { kind: 'folder', isNamed: true, folder, userFolder },
    {
      clock: new VirtualClock(9_000),
      log: { warn: (message) => result.warnings.push(message) },
      applies: () => true,
      onChange: (actions) => {
        result.isStopped = replay(actions).length > 0;
      },
    },
  )?.read();
  return result;
}

it.each([
  ['a later resume of the user lifts a copied stop', [resumeAt(3_000)], [stopAt(2_000)], false],
  ['an earlier resume of the user does not', [stopAt(0), resumeAt(1_000)], [stopAt(2_000)], true],
  ['a copied stop that was lifted stays lifted', [resumeAt(1_000)], [stopAt(2_000), resumeAt(3_000)], false],
  ["a resume in the copy does not lift the user's stop", [stopAt(1_000)], [resumeAt(2_000)], true],
])('%s, also after the folder has moved on', async (_, own, copied, isStopped) => {
  const folder = await folderWith(copied);
  const results = [await start(await folderWith(own), folder), await start(temporaryFolder(), folder)];
  expect(results).toEqual(Array(2).fill({ isStopped, warnings: [] }));
});

it("enforces the copied stops, with a warning, if the user's folder cannot be entered", async () => {
  const loop = join(temporaryFolder(), 'loop');
  symlinkSync(loop, loop);
  expect(await start(loop, await folderWith([stopAt(1_000)]))).toEqual({
    isStopped: true,
    warnings: [expect.stringContaining('failed to access a stop file')],
  });
});
