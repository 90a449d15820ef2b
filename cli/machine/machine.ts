// What the user's commands see on this machine: the running processes and the saved state.

import { resolve } from 'node:path';
import { mapOf } from '../../core/common/plain-value.ts';
import { describeTooOld } from '../../lib/admin/join-protocol.ts';
import { getView, type ViewResponse } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { url } from '../../lib/runtime/setting-parsers.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import { distinctFolders, realPathOf } from '../../sidecar/state/known-folders.ts';
import { knownFolders } from '../command/state-folder.ts';
import { findLocalSidecars, type LocalSidecar } from './registry.ts';

/** The --url flag of the commands that an agent may call under a run. */
export const URL_FILTER = {
  flag: '--url',
  env: 'FLYBALL_URL',
  parser: url(DEFAULT_ORIGIN),
  doc: 'Query only this sidecar. Defaults to all your runs and services.',
} as const;

/**
 * `folder` is the selected state folder, or undefined if saved state is not part of the view. `others` are the user's
 * other known folders.
 */
export type Machine = {
  readonly sidecars: readonly LocalSidecar[];
  readonly folder?: string | undefined;
  readonly others?: readonly string[];
};

/** Returns everything, or only the folder `state` and the processes that save there. */
export function findMachine(env: NodeJS.ProcessEnv, state?: string): Machine {
  const all = findLocalSidecars(env, state);
  if (state !== undefined) return { sidecars: all.filter((each) => savesIn(each, state)), folder: state };
  const [folder, ...others] = knownFolders(env);
  return { sidecars: all, folder, others };
}

/** Whether this process saves its usage in this folder. */
export function savesIn({ storage, folder }: LocalSidecar, other = ''): boolean {
  return storage === 'folder' && realPathOf(folder ?? '') === realPathOf(resolve(other));
}

/** The selected folder, and then those in which the machine's processes save their usage. */
export function foldersOf({ folder, sidecars }: Machine): string[] {
  const inUse = sidecars.map((each) => (each.storage === 'folder' ? each.folder : undefined));
  return distinctFolders([folder, ...inUse].filter((each) => each !== undefined));
}

/** Like `foldersOf`, and also the folders that no process uses now. */
export function allFoldersOf(machine: Machine): string[] {
  return distinctFolders([...foldersOf(machine), ...(machine.others ?? [])]);
}

/** Returns only the sidecars at these addresses, which need not be registered. Their pid is given as 0. */
export function machineAt(...urls: readonly URL[]): Machine {
  return {
    sidecars: urls.map((origin) => ({
      origin,
      name: origin.origin,
      pid: 0,
      storage: 'memory',
      outerPids: [],
    })),
  };
}

/** Tries the default port if nothing is registered, because a sidecar in a container or of another user never is. */
export function orDefaultPort(machine: Machine): Machine {
  return machine.sidecars.length > 0 ? machine : { ...machine, ...machineAt(new URL(DEFAULT_ORIGIN)) };
}

/** `body` is undefined unless the request succeeded. */
export type SidecarReply = {
  readonly sidecar: LocalSidecar;
  readonly fetched: ViewResponse;
  readonly body: unknown;
  /** If the process is older than 0.7, a sentence with the step to take. Its response is then discarded. */
  readonly tooOld?: string;
};

/** Sends a GET to every process, without waiting for suspended ones. Never rejects. */
export function askAll({ sidecars }: Machine, path: string, get = getView): Promise<SidecarReply[]> {
  return Promise.all(sidecars.map((sidecar) => ask(sidecar, path, get)));
}

async function ask(sidecar: LocalSidecar, path: string, get: typeof getView): Promise<SidecarReply> {
  if (sidecar.isSuspended)
    return { sidecar, fetched: { kind: 'unavailable', isLate: true }, body: undefined };
  const [about, fetched] = await Promise.all([
    getView(sidecar.origin, '/v1/about'),
    get(sidecar.origin, path),
  ]);
  const problem = about.kind === 'answered' ? describeTooOld(mapOf(about.body)) : undefined;
  return problem === undefined
    ? { sidecar, fetched, body: fetched.kind === 'answered' ? fetched.body : undefined }
    : { sidecar, fetched: { kind: 'unavailable' }, body: undefined, tooOld: `${sidecar.name} ${problem}` };
}

/** @throws Problem if a process is older than 0.7. */
export function checkSupported(replies: readonly SidecarReply[]): void {
  for (const { tooOld } of replies) if (tooOld !== undefined) throw new Problem('UNAVAILABLE', tooOld);
}

/** Whether the process is suspended, or the request timed out. */
export function isUnresponsive({ fetched }: SidecarReply): boolean {
  return fetched.kind === 'unavailable' && fetched.isLate === true;
}

/**
 * @throws Problem if a request timed out, or its process is too old. That process may have stops, budgets or decisions
 * that are not on disk.
 */
export function checkResponded(replies: readonly SidecarReply[]): void {
  checkSupported(replies);
  const late = replies.find(isUnresponsive);
  const fix = 'if it is suspended, resume it with fg and try again';
  if (late !== undefined) throw new Problem('UNAVAILABLE', `${late.sidecar.name} is not responding: ${fix}`);
}
