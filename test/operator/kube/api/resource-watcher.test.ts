import { setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { checkCluster } from '../../../../operator/kube/api/probes.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { ResourceWatcher, type ResourceWatcherPace } from '../../../../operator/kube/api/resource-watcher.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { FakeApi, type WatchEnd } from '../fake-api.ts';

const clock = useVirtualTime();

const PODS = '/api/v1/pods';
const podAt = (n: number): string => `/api/v1/namespaces/agents/pods/${n}`;

/** No backoff. */
const HASTE = { relistMs: 60_000, shortWatchMs: 0, minPauseMs: 0, maxPauseMs: 0, calmMs: 0 };

const versionOf = ({ metadata }: Resource): unknown => mapOf(metadata).resourceVersion;

function watch(
  api: FakeApi,
  pace: Partial<ResourceWatcherPace> = HASTE,
  changed?: () => void,
): ResourceWatcher<unknown> {
  const watcher = new ResourceWatcher({
    clock,
    client: api,
    log: SILENT,
    path: PODS,
    toItem: versionOf,
    pace,
    ...(changed && { changed }),
  });
  onTestFinished(() => watcher.stop());
  return watcher;
}

/** The watcher's expected state. */
const truthOf = (api: FakeApi): unknown[] => api.in(PODS).map(versionOf).sort();
const knownBy = (watcher: ResourceWatcher<unknown>): unknown[] => [...watcher.items.values()].sort();
const synced = (watcher: ResourceWatcher<unknown>) => until(() => watcher.isSynced, Boolean);
const listsOf = (api: FakeApi): number => api.requests.length;

const ends = fc.array(
  fc.record<WatchEnd>({ after: fc.nat(5), how: fc.constantFrom('ends', 'breaks', 'gone') }),
  { maxLength: 20 },
);
/** Which list requests fail, and the indexes of pods to update or, if negative, delete. */
const failures = fc.array(fc.boolean(), { maxLength: 10 });
const changes = fc.array(fc.integer({ min: -20, max: 20 }), { minLength: 1, maxLength: 60 });

describe('a resource watcher', () => {
  it('converges to the actual state despite broken watches and lists', async () => {
    await fc.assert(
      fc.property(ends, failures, changes, async (watchEnds, answers, places) => {
        const api = new FakeApi();
        api.watchEnds.push(...watchEnds);
        api.before = () => {
          if (answers.shift() === true) throw new Problem('UNAVAILABLE', 'etcd leader changed');
        };
        const watcher = new ResourceWatcher({
          clock,
          client: api,
          log: SILENT,
          path: PODS,
          toItem: versionOf,
          pace: HASTE,
        });
        for (const place of places) {
          if (place < 0) api.delete(podAt(-place));
          else api.put(podAt(place), {});
          await turn();
        }
        await until(
          () => watcher.isSynced && JSON.stringify(knownBy(watcher)) === JSON.stringify(truthOf(api)),
          Boolean,
        );
        watcher.stop();
      }),
      { numRuns: 150 },
    );
  });

  it('reads all pages and restarts the list if its snapshot expires', async () => {
    const api = new FakeApi();
    for (let n = 0; n < 1_001; n++) api.put(podAt(n), {});
    let pages = 0;
    api.before = () => {
      if (++pages === 2) throw new Problem('UNAVAILABLE', 'the provided continue parameter is too old');
    };
    const watcher = watch(api);
    await synced(watcher);
    expect(knownBy(watcher)).toEqual(truthOf(api));
    expect(pages).toBe(5);
  });

  it('resumes a watch that ended normally without relisting', async () => {
    const api = new FakeApi();
    api.watchEnds.push({ after: 1, how: 'ends' }, { after: 1, how: 'ends' });
    const watcher = watch(api);
    await synced(watcher);
    for (const n of [1, 2, 3]) api.put(podAt(n), {});
    await idle();
    expect(watcher.items.size).toBe(3);
    expect([listsOf(api), watcher.version]).toEqual([1, '4']);
  });

  it('backs off when watches repeatedly end immediately', async () => {
    const api = new FakeApi();
    api.watchEnds.push(...Array.from({ length: 10_000 }, (): WatchEnd => ({ after: 0, how: 'ends' })));
    const pace = { ...HASTE, shortWatchMs: 1_000, minPauseMs: 20, maxPauseMs: 10_000, calmMs: 60_000 };
    watch(api, pace);
    await advance(500);
    expect(10_000 - api.watchEnds.length).toBeLessThan(30);
  });

  it('coalesces simultaneous changes and sends no notifications after it is stopped', async () => {
    const api = new FakeApi();
    let told = 0;
    const watcher = watch(api, HASTE, () => {
      told += 1;
    });
    await idle();
    expect(told).toBe(1);
    for (let n = 0; n < 100; n++) api.put(podAt(n), {});
    await idle();
    expect(watcher.items.size).toBe(100);
    await turn();
    expect(told).toBeLessThan(10);
    const before = told;
    watcher.stop();
    api.put(podAt(1), {});
    await turn();
    await turn();
    expect(told).toBe(before);
  });
});

describe('a replica', () => {
  async function expectReadyAfterEvent(api: FakeApi, watcher: ResourceWatcher<unknown>): Promise<void> {
    api.put(podAt(1), {});
    // The longest backoff while the API server is unreachable.
    await advance(2);
    expect(checkCluster([watcher]).ok).toBe(true);
  }

  it('becomes unready when the API server is unreachable for too long, and keeps retrying promptly', async () => {
    const api = new FakeApi();
    api.watchEnds.push({ after: 0, how: 'breaks' });
    const watcher = watch(api, { minPauseMs: 1, maxPauseMs: 3_600_000, calmMs: 3_600_000, staleMs: 200 });
    api.before = () => {
      throw new Problem('UNAVAILABLE', 'the API server does not answer', new Error('ECONNREFUSED'));
    };
    await advance(201);
    expect(checkCluster([watcher])).toMatchObject({
      ok: false,
      detail: expect.stringContaining('no updates from the API server for several minutes'),
    });
    // With uncapped exponential backoff, the fortieth pause would be an hour.
    await idle();
    expect(listsOf(api)).toBeGreaterThan(40);
    api.before = () => undefined;
    await expectReadyAfterEvent(api, watcher);
  });

  it('keeps backing off while the API server returns errors', async () => {
    const [overloaded, gone] = [new FakeApi(), new FakeApi()];
    overloaded.before = () => {
      throw new Problem('UNAVAILABLE', 'the API server says: timeout');
    };
    gone.before = () => {
      throw new Problem('UNAVAILABLE', 'the API server does not answer', new Error('ECONNREFUSED'));
    };
    for (const api of [overloaded, gone])
      watch(api, { minPauseMs: 1, maxPauseMs: 3_600_000, calmMs: 3_600_000, staleMs: 200 });
    await advance(201);
    expect(listsOf(gone)).toBeGreaterThan(100);
    expect(listsOf(overloaded)).toBeLessThan(40);
  });

  it('becomes ready again on the next watch event', async () => {
    const api = new FakeApi();
    const watcher = watch(api, { staleMs: 200 });
    await advance(201);
    expect(watcher).toMatchObject({ isSynced: true, isStale: true });
    await expectReadyAfterEvent(api, watcher);
    expect(listsOf(api)).toBe(1);
  });
});
