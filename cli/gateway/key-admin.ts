// Where commands find a gateway's key records: on this machine, at a control plane, or in a cluster.

import { attempt } from '../../core/common/attempt.ts';
import { quoted } from '../../core/stops/target-words.ts';
import type { Admin } from '../../lib/admin/admin.ts';
import type { KeyChange } from '../../lib/admin/key-requests.ts';
import { name } from '../../lib/runtime/name-parsers.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { distinctFolders, realPathOf } from '../../sidecar/state/known-folders.ts';
import { NO_STATE } from '../../sidecar/state/open-state.ts';
import { SqliteKeyStore } from '../../sidecar/state/sqlite-key-store.ts';
import { prefer } from '../budgets/select-budgets.ts';
import type { Terminal } from '../command/command.ts';
import { namespaceFlags } from '../command/namespace-flags.ts';
import { knownFolders, userStateFolder } from '../command/state-folder.ts';
import { controlFlag, type Target } from '../command/target.ts';
import { folderHistory, queryAll, sidecarHistory } from '../history/history-source.ts';
import { findLocalSidecars } from '../machine/registry.ts';

/** The value of --state, which only `flyball` has. */
export function stateOf(settings: object): string | undefined {
  return 'state' in settings && typeof settings.state === 'string' ? settings.state : undefined;
}

export type KeyAdmin = Pick<Admin, 'keyRecords' | 'recordKeys' | 'usage'>;

export const PLACE_FLAGS = {
  ...controlFlag('The health address of any control replica, if the gateway has a control plane.'),
  state: {
    flag: '--state',
    env: 'FLYBALL_STATE',
    parser: string('DIR'),
    doc: "The gateway's state folder. Defaults to those of your gateways on this machine.",
  },
  namespace: {
    flag: '--namespace',
    parser: name(),
    doc: "With --control, the gateway's namespace. Defaults to default.",
  },
} as const;

export const CLUSTER_PLACE_FLAGS = {
  namespace: namespaceFlags("The gateway's namespace; defaults to the current context's.", '').namespace,
} as const;

/**
 * Returns the namespace of the gateway. A state folder has the records of only one.
 * @throws Problem (INVALID) if a namespace is given for a machine.
 */
export async function gatewayNamespace(
  given: string | undefined,
  at: Pick<Target, 'kind' | 'namespace'>,
): Promise<string> {
  if (given !== undefined && at.kind === 'machine')
    throw new Problem('INVALID', '--namespace cannot be used without --control URL');
  return given ?? (await at.namespace()) ?? 'default';
}

/** The flags that select the same place in another command, each with a leading space. */
export function toPlaceFlags(
  { kind, control }: Pick<Target, 'kind' | 'control'>,
  namespace: string,
  state: string | undefined,
): string {
  if (kind === 'cluster') return ` -n ${namespace}`;
  if (control === undefined)
    return state === undefined || state === NO_STATE ? '' : ` --state ${quoted(state)}`;
  return ` --control ${control.origin}${namespace === 'default' ? '' : ` --namespace ${namespace}`}`;
}

/** The records of gateways on this machine. `folders` are their state folders. */
export type MachineKeys = KeyAdmin & { readonly folders: readonly string[] };

/**
 * Returns the records in the folder `state`, or else those of all of this user's gateways. With `reach: 'one'`, running
 * gateways are preferred, and then those that have named their folder.
 *
 * @throws Problem: NOT_FOUND if there is no such gateway, and CONFLICT if `one` is ambiguous. The methods reject with a Problem.
 */
export function machineKeys(
  { env }: Pick<Terminal, 'env'>,
  state: string | undefined,
  reach: 'one' | 'all',
): MachineKeys {
  const named = state === NO_STATE ? undefined : state;
  const running = findLocalSidecars(env).filter(({ isGateway }) => isGateway);
  const inUse = running.map(({ folder }) => folder ?? userStateFolder(env) ?? '');
  const candidates = named === undefined ? distinctFolders([...knownFolders(env), ...inUse]) : [named];
  const all = candidates.filter(hasKeys);
  const isMeant = (folder: string): boolean =>
    inUse.length > 0 ? inUse.map(realPathOf).includes(realPathOf(folder)) : folder !== userStateFolder(env);
  const folders = reach === 'all' ? all : prefer(all, isMeant);
  if (folders.length === 0)
    throw new Problem(
      'NOT_FOUND',
      named === undefined
        ? "no gateway of this user keeps its keys on this machine: run this as the gateway's user, or pass --state DIR or --control URL"
        : `no gateway keeps its keys in ${named}: pass the gateway's --state, or --control URL`,
    );
  if (reach === 'one' && folders.length > 1)
    throw new Problem(
      'CONFLICT',
      `this user has gateways in ${folders.join(' and ')}: select one with --state DIR`,
    );
  return {
    folders,
    keyRecords: async ({ id }) => inEach(folders, (store) => store.read(id)).flat(),
    recordKeys: async ({ records }) => {
      inEach(folders, (store) => store.record(records, Date.now()));
      return { outcome: 'done' };
    },
    usage: ({ where: _namespace, ...query }) => {
      const unsaved = running.filter(({ storage }) => storage === 'memory');
      const sources = [...folders.map(folderHistory), ...unsaved.map(({ origin }) => sidecarHistory(origin))];
      return queryAll(sources, query);
    },
  };
}

/** A folder whose keys are lost counts too, so that a command reports the loss. */
function hasKeys(folder: string): boolean {
  return attempt(() => new SqliteKeyStore(folder).exists) !== false;
}

/** Throws the first error only at the end, so that one damaged folder does not keep a revocation from the others. */
function inEach<Result>(folders: readonly string[], use: (store: SqliteKeyStore) => Result): Result[] {
  const errors: unknown[] = [];
  const results = folders.flatMap((folder) => {
    const store = new SqliteKeyStore(folder);
    try {
      return [use(store)];
    } catch (error) {
      errors.push(error);
      return [];
    } finally {
      store.close();
    }
  });
  if (errors.length > 0) throw errors[0];
  return results;
}

/**
 * Stores records, and warns if no gateway receives them.
 * @throws Problem if they were not stored.
 */
export async function storeRecords(
  admin: KeyAdmin,
  change: KeyChange,
  { err }: Pick<Terminal, 'err'>,
): Promise<void> {
  const result = await admin.recordKeys(change);
  if (result.outcome === 'full') throw new Problem('EXHAUSTED', result.problem);
  if (result.outcome === 'unmatched')
    err(`warning: no gateway is connected in the namespace "${change.namespace}": check the namespace\n`);
}
