// The store of the control plane: etcd, 3.4 or later.

import type { ICompare, IRequestOp } from 'etcd3';
import type { Clock } from '../../runtime/clock.ts';
import { Problem } from '../../runtime/problem.ts';
import { type CallTerms, type EtcdAddress, EtcdClient } from './etcd-client.ts';
import { type EtcdLease, grantLease } from './etcd-lease.ts';
import { readRange } from './etcd-range.ts';
import { EtcdUpkeep } from './etcd-upkeep.ts';
import { EtcdWatcher } from './etcd-watcher.ts';
import type { Change, Condition, Store, Written } from './store.ts';

/** The longest that a caller waits for etcd. */
const DEADLINE_MS = 4_000;
const READ: CallTerms = { deadlineMs: DEADLINE_MS, isRepeatable: true };
/**
 * What is under way when etcd loses its leader is never answered, and a new leader is there after one second or two: whoever can
 * repeat a write should not wait much longer.
 */
const WRITE: CallTerms = { deadlineMs: 2_000, isRepeatable: false };

/** How long etcd keeps what a key was before. Nobody here reads that; a watch that breaks needs none of it either. */
const HISTORY_MS = 5 * 60_000;

export type EtcdStoreOptions = {
  readonly address: EtcdAddress;
  readonly clock: Clock;
  /** See `UpkeepOptions`; by default five minutes. */
  readonly historyMs?: number;
};

/** Connects at once, and looks after etcd until it is closed. */
export function createEtcdStore({ address, clock, historyMs = HISTORY_MS }: EtcdStoreOptions): Store {
  // What one kind of call suffers is not felt by another.
  const clients = {
    reads: new EtcdClient(address),
    writes: new EtcdClient(address),
    watches: new EtcdClient(address),
    leases: new EtcdClient(address),
  };
  const upkeep = new EtcdUpkeep({ client: clients.reads, terms: READ, clock, historyMs });
  const followers = new Set<EtcdWatcher>();
  const leases = new Set<EtcdLease>();
  let isClosed = false;
  return {
    get health() {
      return upkeep.health;
    },
    read: (prefix) => readRange(clients.reads, READ, prefix),
    write: (conditions, changes) => write(clients.writes, conditions, changes),
    lease: async (ttlMs, lost) => {
      const lease = await grantLease({ client: clients.leases, clock }, ttlMs, lost);
      leases.add(lease);
      return lease;
    },
    follow: (prefix, changed) => {
      if (isClosed) throw new Problem('UNAVAILABLE', 'the store is closed');
      const follower = new EtcdWatcher({ ...clients, readTerms: READ }, prefix, changed);
      followers.add(follower);
      return () => {
        followers.delete(follower);
        follower.stop();
      };
    },
    close: async () => {
      isClosed = true;
      upkeep.stop();
      for (const follower of followers) follower.stop();
      for (const lease of leases) lease.abandon();
      for (const client of Object.values(clients)) client.close();
    },
  };
}

async function write(
  client: EtcdClient,
  conditions: readonly Condition[],
  changes: readonly Change[],
): Promise<Written> {
  const request = { compare: conditions.map(toCompare), success: changes.map(toOperation) };
  try {
    const { succeeded, header } = await client.call(WRITE, (etcd, call) => etcd.kv.txn(request, call));
    return succeeded ? { kind: 'written', revision: Number(header.revision) } : { kind: 'conflict' };
  } catch (error) {
    // A lease of the changes is over.
    if (error instanceof Problem && error.code === 'NOT_FOUND') return { kind: 'conflict' };
    throw error;
  }
}

function toCompare(condition: Condition): ICompare {
  const key = Buffer.from(condition.key);
  return condition.kind === 'absent'
    ? { key, result: 'Equal', target: 'Create', create_revision: 0 }
    : { key, result: 'Equal', target: 'Mod', mod_revision: condition.modRevision };
}

function toOperation(change: Change): IRequestOp {
  const key = Buffer.from(change.key);
  if (change.kind === 'delete') return { request_delete_range: { key } };
  const lease = change.lease === undefined ? {} : { lease: change.lease.id };
  return { request_put: { key, value: Buffer.from(change.value), ...lease } };
}
