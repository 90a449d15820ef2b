// The per-user folder in /tmp where running processes register their addresses.

import { lstatSync, mkdtempSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** The temporary folder is hard-coded, because the processes that read it may have different environment variables. */
const TEMP = '/tmp';

/**
 * The prefix of the folder name. The rest is random, because another user could create a folder with a predictable name
 * first.
 */
const PREFIX = `flyball-runs-${process.getuid?.()}-`;

/**
 * Returns a temporary folder for files about running processes. Only the current user can read it.
 *
 * @throws If a file system operation fails.
 */
export function openOwnFolder(temp = TEMP): string {
  return ownFolders(temp)[0] ?? mkdtempSync(join(temp, PREFIX));
}

/**
 * Lists all folders created by `openOwnFolder`. There may be several, because runs that start at the same time each
 * create one.
 */
export function ownFolders(temp = TEMP): string[] {
  return readdirSync(temp)
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => join(temp, name))
    .filter(isPrivate);
}

/** Whether the folder is private to this user. Another user could have created it to intercept tool arguments. */
function isPrivate(folder: string): boolean {
  const stat = lstatSync(folder, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && stat.uid === process.getuid?.() && (stat.mode & 0o077) === 0;
}
