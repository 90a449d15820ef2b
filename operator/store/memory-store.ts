// An in-memory store, for tests and for a control plane without persistence.

import type { Clock } from '../../runtime/clock.ts';
import { Problem } from '../../runtime/problem.ts';
import { onceATurn } from '../once-a-turn.ts';
import { MemoryKeys } from './memory-keys.ts';
import { MAX_WRITE_BYTES, MAX_WRITE_CHANGES, type Reading, type Store, type StoreChange } from './store.ts';

/** A store on these keys; several stores on the same keys are like several clients of one etcd. */
export function createMemoryStore(clock: Clock, keys = new MemoryKeys()): Store {
  const held = new Map<string, number>();
  const watchers = new Set<() => void>();
  let isClosed = false;
  const open = (): void => {
    if (isClosed) throw new Problem('UNAVAILABLE', 'the store is closed');
  };
  return {
    health: { kind: 'well' },
    read: async (prefix) => {
      open();
      return keys.read(prefix);
    },
    write: async (conditions, changes) => {
      open();
      checkSize(conditions.length, changes);
      return keys.write(conditions, changes);
    },
    lease: async (ttlMs, lost) => {
      open();
      const id = keys.grantLease(() => {
        held.delete(id);
        lost();
      });
      held.set(id, ttlMs);
      return {
        id,
        get safeUntilMs() {
          return held.has(id) ? clock.nowMs() + ttlMs : 0;
        },
        revoke: async () => {
          held.delete(id);
          keys.dropLease(id);
        },
      };
    },
    watch: (prefix, changed) => {
      open();
      const stop = watch(keys, prefix, changed);
      watchers.add(stop);
      return () => {
        watchers.delete(stop);
        stop();
      };
    },
    close: async () => {
      isClosed = true;
      for (const stop of watchers) stop();
      // No keepalives are sent from now on, so the leases expire.
      for (const [id, ttlMs] of held) setTimeout(() => keys.dropLease(id), ttlMs).unref();
      held.clear();
    },
  };
}

function watch(keys: MemoryKeys, prefix: string, changed: (reading: Reading) => void): () => void {
  let isWatching = true;
  const notify = onceATurn(() => {
    if (isWatching) changed(keys.read(prefix));
  });
  notify();
  const stopListening = keys.listen((written) => {
    if (written.some((key) => key.startsWith(prefix))) notify();
  });
  return () => {
    isWatching = false;
    stopListening();
  };
}

function checkSize(conditions: number, changes: readonly StoreChange[]): void {
  const bytes = changes.reduce(
    (sum, change) => sum + Buffer.byteLength(change.key + (change.kind === 'put' ? change.value : '')),
    0,
  );
  if (Math.max(conditions, changes.length) > MAX_WRITE_CHANGES) {
    throw new Problem('TOO_LARGE', `a write has more than ${MAX_WRITE_CHANGES} conditions or changes`);
  }
  if (bytes > MAX_WRITE_BYTES) {
    throw new Problem('TOO_LARGE', `a write of ${bytes} bytes is larger than ${MAX_WRITE_BYTES}`);
  }
}
