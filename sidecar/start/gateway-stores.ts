// Opens the stores of a gateway: at its control plane if it has one, and otherwise in its state folder.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { type KeyRecord, tableOf } from '../../core/gateway/key-record.ts';
import { MAX_RECORDS_PER_WRITE } from '../../lib/admin/key-requests.ts';
import { reportFull, type TableMetrics } from '../../lib/runtime/full-tables.ts';
import type { ProcessContext } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { type Problem, toProblem } from '../../lib/runtime/problem.ts';
import { LostFile, ManifestEntry } from '../../lib/state-file/manifest.ts';
import type { ControlPlane } from '../control/control-plane.ts';
import { MovedOwners } from '../front-ends/gateway/objects/moved-owners.ts';
import type { OwnerStore } from '../front-ends/gateway/objects/owner-store.ts';
import { OWNERS_LAYOUT, SqliteOwnerStore } from '../front-ends/gateway/objects/sqlite-owner-store.ts';
import type { GatewayKeys } from '../state/gateway-keys.ts';
import { distinctFolders, listKnownFolders, noteGatewayFolder } from '../state/known-folders.ts';
import { type State, type StateSettings, toStatePlace } from '../state/open-state.ts';
import { KEYS_LAYOUT, SqliteKeyStore } from '../state/sqlite-key-store.ts';
import type { OpenedParts } from './sidecar-parts.ts';

/** How often a gateway looks for the records that commands have written. */
const POLL_MS = 500;

type Context = ProcessContext & { readonly log: Log };

/**
 * Returns the store of owners. This also connects a gateway's keys to their store.
 * @throws Problem if a gateway has no usable state folder.
 */
export function openGatewayStores(
  settings: StateSettings,
  { gateway, state }: OpenedParts,
  control: ControlPlane | undefined,
  context: Context & { readonly metrics: TableMetrics },
): OwnerStore {
  if (control === undefined) {
    if (gateway !== undefined) followOwnKeys(gateway.keys, state, context);
    const owners = new SqliteOwnerStore(state.folder, context.clock);
    context.lifecycle.onStop('object owners', () => owners.close(), 0);
    if (gateway !== undefined)
      owners
        .ownersOf(['any'])
        .catch((error: unknown) =>
          context.log.error(`calls that use stored objects are denied: ${toProblem(error).message}`),
        );
    return owners;
  }
  if (control.keys !== undefined) gateway?.keys.connect(control.keys);
  const folder = gateway && findFolderBeforeMove(settings, state);
  if (folder === undefined) return control.gatewayStore;
  const owners = new MovedOwners(folder, control.gatewayStore, context.clock);
  const stopped = new AbortController();
  context.lifecycle.onStop('object owners', () => stopped.abort(), 0);
  void owners.copy(context.log, stopped.signal);
  return owners;
}

/** Returns the folder in which this gateway may have saved its state while it had no control plane. */
export function findFolderBeforeMove({ state }: StateSettings, { userFolder }: State): string | undefined {
  const place = toStatePlace({ state }, userFolder);
  if (place.kind !== 'folder') return undefined;
  // The default folder may have been used only by the user's runs.
  return place.isNamed || existsSync(join(place.folder, KEYS_LAYOUT.name)) ? place.folder : undefined;
}

/**
 * Version 0.7 kept a gateway's keys in the user's folder, so its state folder may have moved without them.
 * @throws LostFile if the folder has the owners of such a gateway, but no keys.
 */
export function checkKeysHaveMoved(folder: string): void {
  const keys = new ManifestEntry(folder, KEYS_LAYOUT.name);
  if (isUnlistedAndAbsent(keys) && existsSync(join(folder, OWNERS_LAYOUT.name)))
    throw new LostFile(
      keys,
      "is missing: version 0.7 kept it in the default state folder of the gateway's user, so copy it from there if you can",
    );
}

/** While the records cannot be read, the gateway serves nobody, because any token may have been revoked. */
function followOwnKeys(
  keys: GatewayKeys,
  state: State,
  context: Context & { readonly metrics: TableMetrics },
): void {
  if (state.kind === 'unusable') throw state.problem;
  const { userFolder } = state;
  // With --state none, the keys are beside the stops, so that flyball revoke works as flyball stop does.
  const folder = state.folder ?? (canCreateKeys(userFolder) ? userFolder : undefined);
  const store = openKeyStore(folder, context);
  const ofUser = distinctFolders([folder ?? '', userFolder ?? ''])[1]
    ? openKeyStore(userFolder, context)
    : undefined;
  if (ofUser !== undefined && folder !== undefined && userFolder !== undefined)
    expectKeys(folder, userFolder);
  const source = {
    areKnown: true,
    store: async (records: readonly KeyRecord[]) => {
      try {
        store.record(records, context.clock.wallMs());
      } catch (error) {
        // A gateway stores one kind at a time.
        if (toProblem(error).code === 'EXHAUSTED' && records[0])
          reportFull(context.metrics, tableOf(records[0].kind));
        throw error;
      }
    },
    isKnownToOwner: () => true,
  };
  keys.connect(source);
  const read = (): void => {
    if (!store.exists) {
      const imported = ofUser?.exists ? ofUser.read() : undefined;
      if (imported === undefined && folder !== undefined) checkKeysHaveMoved(folder);
      store.record(imported ?? [], context.clock.wallMs());
    }
    keys.merge(store.readNew());
    // The file may have been restored from a backup that lacks what this process knows.
    if (!keys.areKnown) store.record(keys.index.records, context.clock.wallMs());
  };
  const onChange = (problem: Problem | undefined): void => {
    source.areKnown = problem === undefined;
    if (problem === undefined) context.log.warn('the key records are readable again');
    else context.log.error(`all callers are rejected: ${problem.message}`);
  };
  poll(read, onChange, context);
  if (ofUser !== undefined)
    followRestrictions(keys, ofUser, (record) => ('by' in record ? [record] : []), context);
}

/** If a gateway has used this folder before, its keys are lost even if the manifest is too, as on a missing volume. */
function expectKeys(folder: string, userFolder: string): void {
  const keys = new ManifestEntry(folder, KEYS_LAYOUT.name);
  if (noteGatewayFolder(userFolder, folder) && isUnlistedAndAbsent(keys))
    attempt(() => keys.write({ id: 'unknown', writes: 0 }));
}

/** Whether the folder has neither the file nor an entry for it, so that it looks like a first start. */
function isUnlistedAndAbsent(file: ManifestEntry): boolean {
  return file.read() === undefined && !file.hasContent();
}

function canCreateKeys(folder: string | undefined): boolean {
  const store = new SqliteKeyStore(folder);
  const isUsable = attempt(() => store.exists) !== false || attempt(() => store.create() ?? true) === true;
  store.close();
  return isUsable;
}

/**
 * For a gateway with a control plane, also enforces the revocations and caps on this machine. A server that ran without
 * a control plane still has them, and commands without --control still write there. If one cannot be stored now, it is
 * sent after the next connection.
 *
 * Call it only after the control plane has started. Each new record is saved, which would otherwise replace the saved
 * records before they are read.
 *
 * @throws Problem if the key records in its own folder or the user's exist, but cannot be read.
 */
export function followLocalRestrictions({ gateway, state }: OpenedParts, context: Context): void {
  if (gateway === undefined) return;
  const own = [state.userFolder, state.folder].filter((folder) => folder !== undefined);
  for (const folder of distinctFolders([...own, ...listKnownFolders(state.userFolder)])) {
    const store = openKeyStore(folder, context);
    if (own.includes(folder)) store.read();
    if (attempt(() => store.exists) !== false)
      followRestrictions(gateway.keys, store, toRestriction, context);
  }
}

/**
 * A local record may be meant for another gateway on this machine, so it must never loosen anything. A cap therefore
 * gets the lowest rank, and applies only to a user who has no other.
 */
function toRestriction(record: KeyRecord): KeyRecord[] {
  if (record.kind === 'cap') return record.micros === undefined ? [] : [{ ...record, atMs: 0 }];
  return 'by' in record ? [record] : [];
}

/** Enforces and stores what `select` returns for the records of another store. */
function followRestrictions(
  keys: GatewayKeys,
  other: SqliteKeyStore,
  select: (record: KeyRecord) => KeyRecord[],
  context: Context,
): void {
  const read = (): void => {
    const unknown = other
      .readNew()
      .flatMap(select)
      .filter((record) => !keys.index.covers(record));
    keys.merge(unknown);
    // A write is atomic, so caps that have no room must not be written together with revocations.
    for (const ofKind of Map.groupBy(unknown, ({ kind }) => kind).values())
      for (let at = 0; at < ofKind.length; at += MAX_RECORDS_PER_WRITE)
        keys.store(ofKind.slice(at, at + MAX_RECORDS_PER_WRITE)).catch(() => undefined);
  };
  const onChange = (problem: Problem | undefined): void => {
    if (problem !== undefined)
      context.log.error(`new revocations in another file do not apply: ${problem.message}`);
  };
  poll(read, onChange, context);
}

function openKeyStore(folder: string | undefined, { lifecycle }: Context): SqliteKeyStore {
  const store = new SqliteKeyStore(folder);
  lifecycle.onStop('key records', () => store.close(), 0);
  return store;
}

/** Calls `read` now and periodically. `onChange` is called when it begins to fail, and when it succeeds again. */
function poll(
  read: () => void,
  onChange: (problem: Problem | undefined) => void,
  { clock, lifecycle }: Context,
): void {
  let isFailing = false;
  const tryReading = (): void => {
    let problem: Problem | undefined;
    try {
      read();
    } catch (error) {
      problem = toProblem(error);
    }
    if (isFailing !== (problem !== undefined)) onChange(problem);
    isFailing = problem !== undefined;
  };
  tryReading();
  const timer = clock.every(POLL_MS, tryReading);
  lifecycle.onStop('key polling', () => timer.cancel(), 0);
}
