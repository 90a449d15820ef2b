// The folder in /tmp in which the running processes of one user leave their addresses.

import { lstatSync, mkdtempSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Not taken from a variable, because the reader would not inherit that variable either. */
const TEMP = '/tmp';

/** The rest of the folder name is random, because another user could create a fixed name first. */
const PREFIX = `flyball-runs-${process.getuid?.()}-`;

/** A temporary folder that only this user can read, for files about running processes. Throws the system's error. */
export function openOwnFolder(temp = TEMP): string {
  return ownFolders(temp)[0] ?? mkdtempSync(join(temp, PREFIX));
}

/** All folders of `openOwnFolder`. There may be several, because runs that start at the same time each create one. */
export function ownFolders(temp = TEMP): string[] {
  return readdirSync(temp)
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => join(temp, name))
    .filter(isPrivate);
}

/** Another user could have made the folder, to receive the arguments of tools. */
function isPrivate(folder: string): boolean {
  const stat = lstatSync(folder, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && stat.uid === process.getuid?.() && (stat.mode & 0o077) === 0;
}
