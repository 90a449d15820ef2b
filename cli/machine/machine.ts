// What the user's commands see on this machine: the running processes and the saved state.

import { realpathSync } from 'node:fs';
import { attempt } from '../../core/common/attempt.ts';
import { getView, type ViewResponse } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { url } from '../../lib/runtime/setting-parsers.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { findLocalSidecars, type LocalSidecar } from './registry.ts';

/** The --url flag of the commands that an agent may call under a run. */
export const URL_FILTER = {
  flag: '--url',
  env: 'FLYBALL_URL',
  parser: url(DEFAULT_ORIGIN),
  doc: 'Query only this sidecar. Defaults to all your runs and services.',
} as const;

/** `folder` is the state folder, or undefined if saved state is not part of the view. */
export type Machine = { readonly sidecars: readonly LocalSidecar[]; readonly folder?: string | undefined };

/** Returns everything, or only the folder `state` and the processes that save there. */
export function findMachine(env: NodeJS.ProcessEnv, state?: string): Machine {
  const [home, all] = [userStateFolder(env), findLocalSidecars(env, state)];
  if (state === undefined) return { sidecars: all, folder: home };
  const isHome = realPathOf(state) === realPathOf(home ?? '');
  const sidecars = all.filter((each) => locks(each, state) || (isHome && each.books === 'shared'));
  return { sidecars, folder: state };
}

/** Whether this process was started with `--state folder`. Only it can then read the budgets there. */
export function locks({ state }: LocalSidecar, folder = ''): boolean {
  return state !== undefined && realPathOf(state) === realPathOf(folder);
}

/** Returns only the sidecars at these addresses, which need not be registered. Their pid is given as 0. */
export function machineAt(...urls: readonly URL[]): Machine {
  return {
    sidecars: urls.map((origin) => ({ origin, name: origin.origin, pid: 0, books: 'own', outerPids: [] })),
  };
}

/** Tries the default port if nothing is registered, because a sidecar in a container or of another user never is. */
export function orDefaultPort(machine: Machine): Machine {
  return machine.sidecars.length > 0 ? machine : { ...machine, ...machineAt(new URL(DEFAULT_ORIGIN)) };
}

/** Resolves symbolic links, if the folder exists. */
export function realPathOf(folder: string): string {
  return folder && (attempt(() => realpathSync(folder)) ?? folder);
}

/** `body` is undefined unless the request succeeded. */
export type SidecarReply = {
  readonly sidecar: LocalSidecar;
  readonly fetched: ViewResponse;
  readonly body: unknown;
};

/** Sends a GET to every process, without waiting for suspended ones. Never rejects. */
export function askAll({ sidecars }: Machine, path: string, get = getView): Promise<SidecarReply[]> {
  const late = { kind: 'unavailable', isLate: true } as const;
  const replies = sidecars.map(async (sidecar) => {
    const fetched = sidecar.isSuspended ? late : await get(sidecar.origin, path);
    return { sidecar, fetched, body: fetched.kind === 'answered' ? fetched.body : undefined };
  });
  return Promise.all(replies);
}

/** Whether the process is suspended, or the request timed out. */
export function isUnresponsive({ fetched }: SidecarReply): boolean {
  return fetched.kind === 'unavailable' && fetched.isLate === true;
}

/** @throws Problem if a request timed out. That process may have stops, budgets or decisions that are not on disk. */
export function checkResponded(replies: readonly SidecarReply[]): void {
  const late = replies.find(isUnresponsive);
  const fix = 'if it is suspended, resume it with fg and try again';
  if (late !== undefined) throw new Problem('UNAVAILABLE', `${late.sidecar.name} is not responding: ${fix}`);
}
