// Carries saved usage over to another name of an agent, so that the new name does not refill its limits.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { copyAgentUsage } from '../../sidecar/state/usage/agent-usage.ts';
import { findNameSource, toAgentName } from './script-name.ts';

/** In a state folder, this has an empty file for each rename that has been done. */
const RENAMES_FOLDER = 'agent-names';

type Rename = { readonly from: string; readonly to: string };

/**
 * Adds the usage of one agent to that of another. Returns the number of counters copied, or undefined if there are none
 * and this rename was never done.
 * @throws Problem if the folder cannot be used.
 */
export function copyUsage(folder: string, change: Rename): number | undefined {
  const isRepeated = existsSync(markerOf(folder, change));
  // If the rename is repeated, take the maximum instead of the sum, because the new name already includes the usage
  // that was copied earlier.
  const combine = isRepeated ? Math.max : (a: number, b: number) => a + b;
  try {
    const count = copyAgentUsage(folder, change, combine);
    if (count === 0 && !isRepeated) return undefined;
    mark(folder, change);
    return count;
  } catch (error) {
    if (error instanceof Problem) throw error;
    throw new Problem(
      'UNAVAILABLE',
      `failed to write to ${folder}: check its permissions and the disk`,
      error,
    );
  }
}

/**
 * Raises the usage of the command's agent to what is saved under the names of its launchers, once for each pair of
 * names. It is not added, because other agents may have shared such a name. Never throws: the next run tries again.
 */
export function inheritFromLaunchers(folder: string, words: readonly string[]): void {
  const { name, launchers } = findNameSource(words);
  for (const launcher of launchers) {
    const change = { from: toAgentName(launcher), to: toAgentName(name) };
    if (change.from === change.to || existsSync(markerOf(folder, change))) continue;
    attempt(() => {
      copyAgentUsage(folder, change, Math.max);
      mark(folder, change);
    });
  }
}

function markerOf(folder: string, { from, to }: Rename): string {
  return join(folder, RENAMES_FOLDER, `${from}+${to}.copied`);
}

function mark(folder: string, change: Rename): void {
  makeFolderSync(join(folder, RENAMES_FOLDER));
  writeFileSync(markerOf(folder, change), '', { mode: 0o600 });
}
