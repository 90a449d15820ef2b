// The list of a user's state folders, so that commands find a folder that was named with `--state`, even while no
// process uses it. Each entry is a file in `folders/` of the user's folder, and has the path.

import { existsSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';

const LIST = 'folders';

/** Adds a folder, and removes those that no longer exist. A failure is ignored, because commands also take `--state`. */
export function addKnownFolder(userFolder: string, folder: string): void {
  const entries = readEntries(userFolder);
  if (entries.some(({ path }) => path === folder)) return;
  attempt(() => {
    makeFolderSync(join(userFolder, LIST));
    for (const { file, path } of entries) if (path !== '' && !existsSync(path)) rmSync(file, { force: true });
    writeFileSync(join(userFolder, LIST, hashString(folder).toString(36)), folder, { mode: 0o600 });
  });
}

/**
 * Notes that a gateway keeps its keys in `folder`, and returns whether that was noted before. The note is an empty entry,
 * which stays if the folder disappears. A failure is ignored, because a server need not have a user's folder.
 */
export function noteGatewayFolder(userFolder: string, folder: string): boolean {
  const note = join(userFolder, LIST, `${hashString(folder).toString(36)}.gateway`);
  if (existsSync(note)) return true;
  attempt(() => writeFileSync(note, '', { mode: 0o600 }));
  return false;
}

/** Returns the user's folder, and then each other folder that still exists. No folder is listed twice. */
export function listKnownFolders(userFolder: string | undefined): string[] {
  if (userFolder === undefined) return [];
  const others = readEntries(userFolder).filter(({ path }) => isAbsolute(path) && existsSync(path));
  return distinctFolders([userFolder, ...others.map(({ path }) => path)]);
}

/** Omits each folder that an earlier entry names too, possibly through a symbolic link. */
export function distinctFolders(folders: readonly string[]): string[] {
  return Array.from(Map.groupBy(folders, realPathOf).values(), ([first = '']) => first);
}

/** Resolves symbolic links, if the folder exists. */
export function realPathOf(folder: string): string {
  return folder && (attempt(() => realpathSync(folder)) ?? folder);
}

function readEntries(userFolder: string): { readonly file: string; readonly path: string }[] {
  return (attempt(() => readdirSync(join(userFolder, LIST))) ?? []).map((name) => {
    const file = join(userFolder, LIST, name);
    return { file, path: attempt(() => readFileSync(file, 'utf8')) ?? '' };
  });
}
