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

/** Temp file cleaners delete files that are days old, so rewriting at this interval usually protects them. */
const REWRITE_MS = 3_600_000;

export type TemporaryHookFolder = {
  readonly path: string;
  /** Deletes the folder. Programs started afterwards run without hooks. Never throws. */
  remove(): void;
};

/**
 * Creates the folder. `write` fills it, and returns the paths of its files. If a later attempt to restore it fails,
 * `onLost` is called once.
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
    // The command may switch to another user.
    for (const folder of [root, path]) chmodSync(folder, 0o755);
    // coverage.py may start before sitecustomize.py. It skips files that appear to be in a virtual environment.
    writeFileSync(join(root, 'pyvenv.cfg'), '');
    files = write(path);
    writtenMs = Date.now();
  };
  const timer = setInterval(() => {
    if (files.every(existsSync) && Date.now() - writtenMs < REWRITE_MS) return;
    try {
      // Another user may have recreated the parent since it was cleaned up.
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

/** A process that outlives the run still loads hooks from this path, so other users must not be able to recreate it. */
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
