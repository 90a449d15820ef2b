// A watcher of 1,000 policies on a real API server misses nothing, despite network and server failures.

import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import type { ApiClient } from '../../../../operator/kube/api/api-client.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { ResourceWatcher } from '../../../../operator/kube/api/resource-watcher.ts';
import { startRelay } from '../../../sidecar/front-ends/grpc/relay.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { startRelay as startWire } from '../../relay.ts';
import { type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { openClient } from './operator-client.ts';

const CRDS = fileURLToPath(new URL('../../../../crds/', import.meta.url));
const POLICIES = '/apis/flyball.dev/v1alpha1/ratelimitpolicies';
const OWN = '/apis/flyball.dev/v1alpha1/namespaces/default/ratelimitpolicies';

const PACE = { relistMs: 60_000, shortWatchMs: 20, minPauseMs: 20, maxPauseMs: 40, calmMs: 0 };

const versionOf = ({ metadata }: Resource): string => String(mapOf(metadata).resourceVersion);

describe('a policy watcher against a real API server', () => {
  let server: ApiServer;
  beforeAll(async () => {
    server = await startApiServer();
    server.kubectl('apply', '--server-side', '-f', CRDS);
    await untilCrdsEstablished(server);
  });
  afterAll(() => server?.stop());

  async function watch(url?: string, silenceMs?: number): Promise<ResourceWatcher<string>> {
    const { client, close } = await openClient(server, {
      ...(url !== undefined && { url }),
      ...(silenceMs !== undefined && { silenceMs }),
    });
    const options = { client, log: SILENT, path: POLICIES, toItem: versionOf, pace: PACE };
    const watcher = new ResourceWatcher({ ...options, clock: testClock() });
    onTestFinished(async () => {
      watcher.stop();
      await close();
    });
    await until(() => watcher.isSynced, Boolean);
    return watcher;
  }

  const put = (name: string, limit: number) =>
    server.call({
      method: 'PATCH',
      path: `${OWN}/${name}?fieldManager=test&force=true`,
      contentType: 'application/apply-patch+yaml',
      body: {
        apiVersion: 'flyball.dev/v1alpha1',
        kind: 'RateLimitPolicy',
        metadata: { name },
        spec: { limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit, window: '1s' }] }] },
      },
    });

  /** Every policy with its version, by name. */
  async function truth(): Promise<string> {
    // After startup, the API server returns 429 until its cache is filled.
    const list = () => server.call({ method: 'GET', path: POLICIES });
    const { body } = await until(list, ({ status }) => status !== 429);
    const items = body.items as readonly Resource[];
    return toText(items.map((item) => [`default/${mapOf(item.metadata).name}`, versionOf(item)]));
  }

  const toText = (items: Iterable<readonly [string, string]>): string => JSON.stringify([...items].sort());

  /** Resolves once the watcher has caught up. */
  async function catchUp(watcher: ResourceWatcher<string>): Promise<void> {
    const all = await truth();
    await until(
      () => toText(watcher.items) === all,
      (isSame) => isSame,
    );
  }

  it('misses none of 1,000 policies despite repeated disconnections', async () => {
    const wire = await startWire(new URL(server.url).host);
    onTestFinished(() => wire.close());
    const watcher = await watch(`https://${wire.address}`);
    let isWriting = true;
    let cuts = 0;
    const cut = async (): Promise<void> => {
      for (; isWriting; cuts++) {
        await pause(Math.random() * 400);
        wire.cut();
        wire.mend();
      }
    };
    const write = async (): Promise<void> => {
      for (let at = 0; at < 1_100 || cuts <= 5; at += 50) {
        const places = Array.from({ length: 50 }, (_, i) => (at + i) % 1_000);
        await Promise.all(places.map((place) => put(`p${place}`, at + 1)));
        await server.call({ method: 'DELETE', path: `${OWN}/p${at}` });
      }
      isWriting = false;
    };
    await Promise.all([cut(), write()]);
    await catchUp(watcher);
    expect(watcher.items.size).toBeGreaterThan(900);
  });

  it('detects a dead connection that was never closed', async () => {
    const relay = await startRelay(new URL(server.url).host);
    // Idle connections are closed after four seconds, so nothing is sent on a dead one.
    const watcher = await watch(`https://${relay.target}`, 5_500);
    await put('alive', 1);
    await catchUp(watcher);
    relay.swallow();
    await put('half-open', 1);
    await catchUp(watcher);
  });

  it('resumes after the API server is killed and restarted', async () => {
    const watcher = await watch();
    await server.restart();
    await put('restarted', 1);
    await catchUp(watcher);
  });

  it('is notified when its resource version is too old', async () => {
    const { client, close } = await openClient(server);
    onTestFinished(close);
    await expect(firstEvent(client)).resolves.toMatchObject({ type: 'ERROR', object: { code: 410 } });
  });
});

async function firstEvent(client: ApiClient): Promise<unknown> {
  const { signal } = new AbortController();
  for await (const event of client.watch(POLICIES, { resourceVersion: '1' }, signal)) return event;
  return undefined;
}
