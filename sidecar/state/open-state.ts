// The one place that decides where a process keeps its state.
//
// Everything is in one folder, so a copy of that folder is a complete backup. Only what concerns all of a user's
// processes is in the user's folder: stops, running processes, and the list of the other state folders.

import { accessSync, constants } from 'node:fs';
import { resolve } from 'node:path';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { isOutOfSpace } from '../../lib/state-file/full-disk.ts';
import { importRecords } from './import-records.ts';
import { addKnownFolder } from './known-folders.ts';

/** The value of `--state` that turns saving off. For a folder of that name, write `./none`. */
export const NO_STATE = 'none';

/**
 * Where a process saves its records. `folder` is an absolute path.
 *
 * - folder: everything is saved there. `isNamed` is true if the user has chosen it with `--state`.
 * - control: a control plane stores the usage. `folder` has a cache of what it has sent.
 * - memory: nothing is saved, as the user has asked.
 * - unusable: the default folder cannot be used. Records stay in memory, except those that would loosen a limit.
 */
export type StatePlace =
  | { readonly kind: 'folder'; readonly folder: string; readonly isNamed: boolean }
  | { readonly kind: 'control'; readonly folder: string | undefined }
  | { readonly kind: 'memory'; readonly folder?: undefined }
  | { readonly kind: 'unusable'; readonly folder?: undefined; readonly problem: Problem };

/** `userFolder` is the user's default state folder. A pod has none. */
export type State = StatePlace & { readonly userFolder: string | undefined };

/** Where the records about single calls are: in `folder`, under names that begin with `prefix`. */
export type CallRecordPlace = { readonly folder: string | undefined; readonly prefix: '' | typeof JOINED };

/** A joined sidecar may have its own records about the same calls in the same folder, so a subfolder keeps them apart. */
export const JOINED = 'joined/';

/** The settings that select a place. */
export type StateSettings = {
  readonly state: string | undefined;
  readonly podState?: string | undefined;
  readonly control?: unknown;
};

const FIX = 'pass --state DIR with a folder that this user can write to, or --state none to save nothing';

/** Returns the place that these settings select, without accessing it. */
export function toStatePlace(
  { state, podState, control }: StateSettings,
  userFolder: string | undefined,
): StatePlace {
  const named = state === undefined || state === NO_STATE ? undefined : resolve(state);
  if (control !== undefined) return { kind: 'control', folder: named };
  if (state === NO_STATE) return { kind: 'memory' };
  const folder = named ?? podState ?? userFolder;
  if (folder !== undefined) return { kind: 'folder', folder, isNamed: named !== undefined };
  const cause = 'there is no state folder, because neither HOME nor XDG_STATE_HOME is set';
  return { kind: 'unusable', problem: new Problem('UNAVAILABLE', `${cause}; set one, ${FIX}`) };
}

/**
 * Creates the state folder if necessary, and makes it known to the user's commands.
 * @throws Problem if the user has named a folder that cannot be used.
 */
export function openState(settings: StateSettings, userFolder: string | undefined): State {
  const place = toStatePlace(settings, userFolder);
  const { folder } = place;
  if (folder === undefined) return { ...place, userFolder };
  const problem = findProblem(folder);
  if (problem !== undefined && place.kind === 'folder') {
    if (place.isNamed) throw problem;
    return { kind: 'unusable', problem, userFolder };
  }
  if (userFolder !== undefined && folder !== userFolder) {
    if (place.kind === 'folder') importRecords(userFolder, folder);
    addKnownFolder(userFolder, folder);
  }
  return { ...place, userFolder };
}

/** A full disk is no problem here, because it passes. Calls that need a write are denied meanwhile. */
function findProblem(folder: string): Problem | undefined {
  try {
    makeFolderSync(folder);
    accessSync(folder, constants.W_OK | constants.X_OK);
    return undefined;
  } catch (error) {
    if (isOutOfSpace(error)) return undefined;
    const { code } = error as NodeJS.ErrnoException; // Only node:fs can throw here.
    const cause =
      code === 'EEXIST' || code === 'ENOTDIR'
        ? 'or one of its parents is not a folder'
        : `is not writable (${code})`;
    return new Problem('UNAVAILABLE', `the state folder ${folder} ${cause}; ${FIX}`, error);
  }
}
