// The temporary hook folder of a run. The OS may clean up its temporary directory, so the folder is recreated as needed
// until the run ends.

import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { HOOK_FOLDER_PREFIX } from '../../lib/agent-env/capture-variables.ts';

const OTHERS_WRITE = 0o022;

const CHECK_MS = 1_000;

/**
 * The interval at which the files are rewritten. This usually protects them from temp file cleaners, which delete files
 * that are days old.
 */
const REWRITE_MS = 3_600_000;

export type TemporaryHookFolder = {
  readonly path: string;
  /** Deletes the folder. Programs started afterwards run without hooks. Never throws. */
  remove(): void;
};

/**
 * Creates the folder and calls `write`, which fills it and returns the paths of the files. If the folder later cannot
 * be restored, `onLost` is called once.
 *
 * @throws If a file system operation fails.
 */
export function openHookFolder(
  write: (path: string) => readonly string[],
  onLost: (error: unknown) => void,
): TemporaryHookFolder {
  const root = mkdtempSync(join(findOwnTemporaryFolder(), HOOK_FOLDER_PREFIX));
  const path = join(root, 'hooks');
  let files: readonly string[] = [];
  let writtenMs = 0;
  let isLost = false;
  const fill = (): void => {
    mkdirSync(path, { recursive: true });
    // Make the folders world-readable, because the command may switch to another user.
    for (const folder of [root, path]) chmodSync(folder, 0o755);
    // Make the folder look like a virtual environment, so that coverage.py skips its files. coverage.py may start
    // before sitecustomize.py.
    writeFileSync(join(root, 'pyvenv.cfg'), '');
    files = write(path);
    writtenMs = Date.now();
  };
  const timer = setInterval(() => {
    if (files.every(existsSync) && Date.now() - writtenMs < REWRITE_MS) return;
    try {
      // Check the parent folder again, because another user may have recreated it after a cleanup.
      findOwnTemporaryFolder();
      fill();
    } catch (error) {
      if (!isLost) onLost(error);
      isLost = true;
    }
  }, CHECK_MS).unref();
  const remove = (): void => {
    clearInterval(timer);
    try {
      rmSync(root, { recursive: true, force: true, maxRetries: 3 });
    } catch {
      // Ignore errors: Python may have written compiled files there as another user.
    }
  };
  try {
    fill();
  } catch (error) {
    remove();
    throw error;
  }
  return { path, remove };
}

/**
 * Returns the user's temporary folder for hooks. Other users must not be able to recreate it, because a process that
 * outlives the run still loads hooks from this path.
 */
function findOwnTemporaryFolder(): string {
  const usual = resolve(tmpdir());
  const uid = process.getuid?.();
  if (uid === undefined || (statSync(usual).mode & OTHERS_WRITE) === 0) return usual;
  const own = join(usual, `flyball-hooks-${uid}`);
  if (mkdirSync(own, { recursive: true, mode: 0o711 }) !== undefined) chmodSync(own, 0o711);
  const stats = lstatSync(own);
  if (stats.uid !== uid || (stats.mode & OTHERS_WRITE) !== 0)
    throw new Error(`${own} is writable by other users`);
  return own;
}
