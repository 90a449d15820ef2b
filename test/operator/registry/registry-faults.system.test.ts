// Checks that no acknowledged publication is lost or applied twice.

import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { entriesOf, readAuditLog, verifyAuditLog } from '../../../operator/registry/audit-log.ts';
import { readDocuments } from '../../../operator/registry/policy-document.ts';
import { Registry } from '../../../operator/registry/registry.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import type { Store } from '../../../operator/store/store.ts';
import { until } from '../../sidecar/until.ts';
import { startEtcd } from '../store/etcd.ts';
import { documentOf } from './sample-documents.ts';

const PUBLICATIONS = 60;

/** On a slow machine an etcd takes seconds to start. */
const LIMIT_MS = 180_000;

it('records every publication exactly once when etcd is killed mid-write', {
  timeout: LIMIT_MS,
}, async () => {
  const etcd = await startEtcd();
  const store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
  onTestFinished(async () => {
    await store.close();
    await etcd.stop();
  });
  const kill = async (delayMs: number): Promise<void> => {
    // Even a zero-length pause would let the write through.
    if (delayMs > 0) await pause(delayMs);
    await etcd.kill();
    await etcd.restart();
  };
  let writes = 0;
  let restarted: Promise<void> = Promise.resolve();
  const hunted: Store = {
    ...store,
    write: (conditions, changes) => {
      const written = store.write(conditions, changes);
      // Kill etcd before the write arrives, during it, and during its response.
      if (++writes % 10 === 0) restarted = kill((writes / 10) % 3);
      return written;
    },
  };
  const registry = new Registry(hunted, createClock());
  let failures = 0;
  const writers = Array.from({ length: PUBLICATIONS }, (_, i) => `writer-${i}`);
  for (const [i, by] of writers.entries()) {
    const publish = () =>
      registry
        .publish({ documents: readDocuments([documentOf('a', i + 1)]), by, conditions: [] })
        .catch(() => {
          failures++;
          return undefined;
        });
    await until(publish, (published) => published !== undefined && published.kind !== 'conflict');
    await restarted;
  }
  const lines = await readAuditLog(store);
  expect(verifyAuditLog(lines)).toMatchObject({ kind: 'unbroken' });
  expect(entriesOf(lines).map(({ by }) => by)).toEqual(writers);
  expect(failures).toBeGreaterThan(0);
});
