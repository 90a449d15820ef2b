// Opens the stores of a gateway: at its control plane if it has one, and otherwise on this machine.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { KeyRecord } from '../../core/gateway/key-record.ts';
import { MAX_RECORDS_PER_WRITE } from '../../lib/admin/key-requests.ts';
import type { ProcessContext } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { ControlPlane } from '../control/control-plane.ts';
import type { OwnerStore } from '../front-ends/gateway/objects/owner-store.ts';
import { OWNERS_FILE, SqliteOwnerStore } from '../front-ends/gateway/objects/sqlite-owner-store.ts';
import type { GatewayKeys } from '../state/gateway-keys.ts';
import { SqliteKeyStore } from '../state/sqlite-key-store.ts';
import type { SidecarParts } from './sidecar-parts.ts';

/** How often a gateway looks for the records that commands have written. */
const POLL_MS = 500;

type Context = ProcessContext & { readonly log: Log };

/**
 * Returns the store of owners. Without a control plane, they are in the state `folder`, and this also connects a
 * gateway's keys to their store. That is beside the user's stops, where commands find it.
 *
 * @throws Problem if the key records exist, but cannot be read.
 */
export function openGatewayStores(
  { gateway, stopFolder }: SidecarParts,
  control: ControlPlane | undefined,
  folder: string | undefined,
  context: Context,
): OwnerStore {
  if (control === undefined) {
    if (gateway !== undefined) followLocalKeys(gateway.keys, stopFolder ?? folder, context);
    return openObjectOwners(folder, context);
  }
  if (gateway !== undefined && folder !== undefined && existsSync(join(folder, OWNERS_FILE)))
    context.log.warn(
      `a gateway with a control plane ignores ${OWNERS_FILE}: all callers now share the files and batches that were created without one, and the ids of those responses no longer work; delete the file to end this warning`,
      { file: join(folder, OWNERS_FILE) },
    );
  return control.gatewayStore;
}

/** Keeps the owners in `folder`, or in memory without one. No file is created until the store is used. */
function openObjectOwners(folder: string | undefined, { clock, lifecycle }: Context): OwnerStore {
  const owners = new SqliteOwnerStore(folder, clock);
  lifecycle.onStop('object owners', () => owners.close(), 0);
  return owners;
}

function followLocalKeys(keys: GatewayKeys, folder: string | undefined, context: Context): void {
  const store = createKeyStore(folder, context.log);
  keys.store = async (records) => store.record(records, context.clock.wallMs());
  follow(store, (records) => keys.merge(records), context);
}

/**
 * For a gateway with a control plane, also enforces the revocations and caps on this machine. A server that ran without
 * a control plane still has them, and commands without --control still write there. If one cannot be stored now, it is
 * sent after the next connection.
 *
 * Call it only after the control plane has started. Each new record is saved, which would otherwise replace the saved
 * records before they are read.
 *
 * @throws Problem if the key records exist, but cannot be read.
 */
export function followLocalRestrictions(
  { gateway, stopFolder }: SidecarParts,
  folder: string | undefined,
  context: Context,
): void {
  if (gateway === undefined || (stopFolder ?? folder) === undefined) return;
  const { keys } = gateway;
  const store = new SqliteKeyStore(stopFolder ?? folder);
  if (!store.exists) return;
  const apply = (records: readonly KeyRecord[]): void => {
    const unknown = records.flatMap(toRestriction).filter((record) => !keys.index.covers(record));
    keys.merge(unknown);
    // A write is atomic, so caps that have no room must not be written together with revocations.
    for (const ofKind of Map.groupBy(unknown, ({ kind }) => kind).values())
      for (let at = 0; at < ofKind.length; at += MAX_RECORDS_PER_WRITE)
        keys.store(ofKind.slice(at, at + MAX_RECORDS_PER_WRITE)).catch(() => undefined);
  };
  follow(store, apply, context);
}

/**
 * A local record may be meant for another gateway on this machine, so it must never loosen anything. A cap therefore
 * gets the lowest rank, and applies only to a user who has no other.
 */
function toRestriction(record: KeyRecord): KeyRecord[] {
  if (record.kind === 'cap') return record.micros === undefined ? [] : [{ ...record, atMs: 0 }];
  return 'by' in record ? [record] : [];
}

/** Passes all records to `apply` now, and new ones as they are written. */
function follow(
  store: SqliteKeyStore,
  apply: (records: readonly KeyRecord[]) => void,
  { clock, lifecycle, log }: Context,
): void {
  apply(store.readNew());
  let isFailing = false;
  const timer = clock.every(POLL_MS, () => {
    try {
      apply(store.readNew());
      isFailing = false;
    } catch (error) {
      if (!isFailing)
        log.error('failed to read new key records: new revocations do not apply', {
          problem: toProblem(error).message,
        });
      isFailing = true;
    }
  });
  lifecycle.onStop(
    'key records',
    () => {
      timer.cancel();
      store.close();
    },
    0,
  );
}

/** Falls back to memory if the file cannot be created, because a gateway's home may be read-only. */
function createKeyStore(folder: string | undefined, log: Log): SqliteKeyStore {
  const store = new SqliteKeyStore(folder);
  if (store.exists) return store;
  try {
    store.create();
    return store;
  } catch (error) {
    log.warn(
      'failed to create the key records, so flyball tokens and revoke cannot be used: set XDG_STATE_HOME to a writable folder',
      { problem: toProblem(error).message },
    );
    return new SqliteKeyStore(undefined);
  }
}
