// Replaces a file atomically, by renaming a draft. Processes may replace the same file at once. A link at the path is
// replaced, not followed. design/architecture.md says why this does not use a library.

import { chmodSync, chownSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { lstat, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { makeFolder } from '../runtime/make-folder.ts';

export type ReplaceOptions = {
  /** Whether the content reaches the disk before the rename, so that a crash of the machine leaves a whole file. */
  readonly flush?: boolean;
  /** The permissions, regardless of the umask. By default, only the owner can read the file. */
  readonly mode?: number;
  readonly owner?: { readonly uid: number; readonly gid: number };
};

const DRAFT = { flag: 'wx', mode: 0o600 } as const;

/** The name has the product's, because some drafts are among the user's own files. */
const DRAFT_NAME = /\.flyball-\d+\.new$/;

/** An older draft was left by a killed process. Its pid does not tell, because containers may share a folder. */
const STALE_MS = 3_600_000;

const cleanedFolders = new Set<string>();

/**
 * Replaces a file, and creates its folder if needed. The new file is flushed, and is readable only by its owner. Wait
 * for one call before the next with the same path.
 */
export async function replaceFile(path: string, text: string): Promise<void> {
  const draft = draftOf(path);
  await makeFolder(dirname(path));
  await removeStaleDrafts(dirname(path));
  try {
    await rm(draft, { force: true });
    await writeFile(draft, text, { ...DRAFT, flush: true });
    await rename(draft, path);
  } catch (error) {
    // Free the space in case the disk is full. The first error is the one to report.
    await rm(draft, { force: true }).catch(() => undefined);
    throw error;
  }
}

/**
 * Replaces a file in a folder that exists.
 * @throws Error from the file system. The old file is then unchanged.
 */
export function replaceFileSync(
  path: string,
  content: string | Buffer,
  { flush = false, mode, owner }: ReplaceOptions = {},
): void {
  const draft = draftOf(path);
  void removeStaleDrafts(dirname(path));
  rmSync(draft, { force: true });
  try {
    writeFileSync(draft, content, { ...DRAFT, flush });
    if (owner !== undefined) chownSync(draft, owner.uid, owner.gid);
    if (mode !== undefined) chmodSync(draft, mode);
    renameSync(draft, path);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
}

/** Remove this path before writing it: what a dead process left there may be a link, or have other permissions. */
function draftOf(path: string): string {
  return `${path}.flyball-${process.pid}.new`;
}

/** Acts once for each folder. If a writer is still alive, it fails and the old file stays. Never rejects. */
async function removeStaleDrafts(folder: string): Promise<void> {
  if (cleanedFolders.has(folder)) return;
  cleanedFolders.add(folder);
  const names = await readdir(folder).catch(() => []);
  const drafts = names.filter((name) => DRAFT_NAME.test(name)).map((name) => join(folder, name));
  await Promise.allSettled(
    drafts.map(async (draft) => {
      if (Date.now() - (await lstat(draft)).mtimeMs > STALE_MS) await rm(draft);
    }),
  );
}

/**
 * Whether the error means that the file or its folder does not exist. A later write reports any problem with the
 * folder.
 */
export function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR');
}
