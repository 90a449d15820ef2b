// Queries and controls the terminal on standard error with stty, because Node has no API for that.

import { type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { DETACHED } from '../command/detached.ts';

export type TerminalDevice = {
  /**
   * Whether the terminal is in non-canonical mode. Full-screen programs enable that mode, whereas line-oriented programs
   * do not. True if the mode cannot be read.
   */
  readsSingleKeys(): Promise<boolean>;
  /** Like `readsSingleKeys`, but it blocks calls for a moment, so do not use it in a timer. */
  readsSingleKeysSync(): boolean;
  /** Makes a full-screen program redraw its UI. Calls must not overlap. */
  repaint(): Promise<unknown>;
};

/** Ctrl-C does not reach a detached stty, so only the timeout ends one that is stuck. */
const OPTIONS: SpawnOptions = { ...DETACHED, timeout: 5_000, stdio: [2, 'pipe', 'ignore'] };

/**
 * Agents ignore SIGWINCH unless the size has changed, so this reports one column less for a moment. The shell restores
 * the width even if the run is killed, but not if the person has resized the window in the meantime.
 */
const REPAINT = `set -- $(stty size) && [ "$2" -gt 1 ] && stty cols $(($2 - 1)) || exit
sleep 0.3
[ "$(stty size)" != "$1 $(($2 - 1))" ] || stty cols "$2"`;

/** The terminal of this process. No method throws or rejects. */
export const STDERR_DEVICE: TerminalDevice = {
  readsSingleKeys: async () => canDraw() && isNonCanonical(await outputOf('stty', ['-a'])),
  readsSingleKeysSync: () => {
    if (!canDraw()) return false;
    const { stdout, status } = spawnSync('stty', ['-a'], OPTIONS);
    return isNonCanonical(status === 0 ? String(stdout) : undefined);
  },
  repaint: () => outputOf('/bin/sh', ['-c', REPAINT]),
};

function canDraw(): boolean {
  return process.stderr.isTTY === true && process.env.TERM !== 'dumb';
}

function isNonCanonical(modes: string | undefined): boolean {
  return modes === undefined || /(^|\s)-icanon\b/.test(modes);
}

/** Resolves to undefined if the program fails. */
async function outputOf(program: string, words: readonly string[]): Promise<string | undefined> {
  try {
    const child = spawn(program, words, OPTIONS);
    const [[status], chunks] = await Promise.all([once(child, 'close'), child.stdout?.toArray()]);
    return status === 0 ? chunks?.join('') : undefined;
  } catch {
    return undefined;
  }
}
