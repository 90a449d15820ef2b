// Store backends for tests: in-memory and a real etcd.

import { createClock } from '../../../lib/runtime/clock.ts';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import type { Store } from '../../../operator/store/store.ts';
import { testClock } from '../../time/test-clock.ts';
import { startEtcd } from './etcd.ts';
import { createMemoryStore, MemoryKeys } from './memory-store.ts';

/** A backend that several stores can share. */
export type StoreWorld = {
  /** Opens another client. */
  connect(): Store;
  /** Revokes a lease without involving its holder. */
  endLease(id: string): Promise<void>;
  close(): Promise<void>;
};

export async function createMemoryWorld(): Promise<StoreWorld> {
  const keys = new MemoryKeys();
  return {
    connect: () => createMemoryStore(testClock(), keys),
    endLease: async (id) => keys.endLease(id),
    close: async () => undefined,
  };
}

export async function createEtcdWorld(): Promise<StoreWorld> {
  const etcd = await startEtcd();
  const address = { urls: [etcd.url] };
  const client = new EtcdClient(address, createClock());
  return {
    connect: () => createEtcdStore({ address, clock: createClock() }),
    endLease: async (id) => {
      const terms = { deadlineMs: 3_000, isRepeatable: true };
      await client.call(terms, (etcd3, call) => etcd3.leases.leaseRevoke({ ID: id }, call));
    },
    close: async () => {
      client.close();
      await etcd.stop();
    },
  };
}
