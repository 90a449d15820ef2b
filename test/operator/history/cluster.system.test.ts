// Real sidecars, two processes of `flyball control` and a real etcd, checked against the mock provider's meter.

import { expect, it, onTestFinished } from 'vitest';
import type { HistoryQuery, HistoryRow } from '../../../core/history/usage-history.ts';
import { findFreePorts } from '../../../examples/processes/free-port.ts';
import { ROUTES } from '../../../lib/admin/admin.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { foldJournal } from '../../../operator/history/journal-fold.ts';
import { unpack } from '../../../operator/history/packed.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import { KEY_PREFIX, type Store } from '../../../operator/store/store.ts';
import { startFlyball } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { startEtcd } from '../store/etcd.ts';
import { Relay } from './relay.ts';
import { EVER, sorted } from './sample-sums.ts';

const CANARY = 'canary-7f3a';
const POLICY = policyOf([
  '{name: never, unit: Requests, match: {models: [gpt-4o]}, per: [pod], rates: [{limit: 0, window: 1h}]}',
  '{name: jobs, unit: Requests, per: [pod, "tag:job"], rates: [{limit: 1000, window: 1s}]}',
]);
const NAMESPACES = ['default', 'other'];

type Replica = { rows(by?: HistoryQuery['by']): Promise<HistoryRow[]>; kill(): Promise<unknown> };

async function startReplica(words: readonly string[], relay: Relay): Promise<Replica> {
  const { process, said, finished } = startFlyball(['control', ...words, '--health', '127.0.0.1:0']);
  const kill = (): Promise<unknown> => {
    process.kill('SIGKILL');
    return finished;
  };
  onTestFinished(async () => void (await kill()));
  const [, health] = /metrics on (\S+)\/metrics/.exec(await said('/metrics\n')) ?? [];
  const port = Number(words[words.indexOf('--listen') + 1]?.split(':')[1]);
  relay.lead(port);
  const rows = async (by: HistoryQuery['by'] = ['namespace']): Promise<HistoryRow[]> => {
    const response = await fetch(health + ROUTES.usage.toPath({ ...EVER, by }));
    return response.ok ? sorted((await response.json()) as HistoryRow[]) : [];
  };
  return { kill, rows };
}

function chat({ openaiBaseUrl }: Governed, model = 'gpt-5'): Promise<number> {
  return readStatus(
    sendCall(
      `${openaiBaseUrl}/chat/completions?q=${CANARY}`,
      { model, messages: [{ role: 'user', content: CANARY }] },
      { authorization: `Bearer sk-${CANARY}`, 'flyball-tag-job': 'nightly' },
    ),
  );
}

/** Expects every replica's totals to converge to the providers' totals without exceeding them. */
async function expectBooks(replicas: readonly Replica[], sidecars: readonly Governed[]): Promise<void> {
  const books = sidecars.map(({ provider }) => provider.meter.total());
  for (const replica of replicas) {
    const rows = await until(replica.rows, (all) =>
      books.every((own, at) => (all[at]?.outputTokens ?? 0) >= own.outputTokens),
    );
    expect(rows).toMatchObject(
      books.map(({ calls, inputTokens, outputTokens }, at) => ({
        namespace: NAMESPACES[at],
        calls,
        inputTokens,
        outputTokens,
      })),
    );
    // A sidecar rounds up each call's cost, whereas the provider rounds only the total.
    for (const [at, { costMicros, calls }] of books.entries()) {
      expect(rows[at]?.spendMicros).toBeGreaterThanOrEqual(Math.max(1, costMicros));
      expect(rows[at]?.spendMicros).toBeLessThan(costMicros + calls);
    }
  }
}

/** etcd requests time out within seconds, and the machine may stall for longer. */
async function patiently<Result>(ask: () => Promise<Result>): Promise<Result> {
  const [last] = await until(
    () => Promise.allSettled([ask()]),
    ([{ status }]) => status === 'fulfilled',
  );
  return (last as PromiseFulfilledResult<Result>).value;
}

async function readAll(store: Store): Promise<string> {
  const { entries } = await patiently(() => store.read(KEY_PREFIX));
  return JSON.stringify([entries, await Promise.all(entries.map(({ value }) => unpack(value)))]);
}

it("every replica matches the provider's totals after a crash, a partition and a full restart", async () => {
  const [etcd, folder] = [await startEtcd(), createFolder({ 'policy.yaml': POLICY })];
  const store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
  const relays = [new Relay(), new Relay()] as const;
  onTestFinished(async () => {
    for (const relay of relays) relay.close();
    await store.close();
    await etcd.stop();
    folder.remove();
  });
  const addresses = await Promise.all(relays.map((relay) => relay.listen()));
  const ports = [...(await findFreePorts(4))];
  const start = (at: 0 | 1, name: string): Promise<Replica> => {
    const places = ['--listen', `127.0.0.1:${ports.pop()}`, '--advertise', addresses[at] ?? ''];
    return startReplica(
      ['--policies', folder.path, '--etcd', etcd.url.origin, '--name', name, ...places],
      relays[at],
    );
  };
  const [first, second] = await Promise.all([start(0, 'first'), start(1, 'second')]);
  const sidecars = await Promise.all(
    NAMESPACES.map((tenant) => startControlled(addresses, { workload: { tenant } })),
  );
  const callAll = () =>
    Promise.all(
      sidecars.map((sidecar) =>
        until(
          () => chat(sidecar),
          (status) => status === 200,
        ),
      ),
    );
  await callAll();
  expect(await chat(sidecars[0] as Governed, 'gpt-4o')).toBe(403);
  await expectBooks([first, second], sidecars);
  await callAll();
  await first.kill();
  await expectBooks([second], sidecars);
  const journal = await readAll(store);
  await patiently(() => foldJournal(store, Date.now()));

  relays[1].lead();
  await callAll();
  await second.kill();
  const again = await Promise.all([start(0, 'third'), start(1, 'fourth')]);
  await expectBooks(again, sidecars);
  const tagged = await until(
    () => again[0].rows(['tags']),
    ({ length }) => length > 0,
  );
  expect(tagged).toContainEqual(expect.objectContaining({ tags: '{"tag:job":"nightly"}', calls: 6 }));

  const sent = Buffer.concat(relays.flatMap((relay) => relay.sent)).toString();
  expect(sent).toContain('LIMIT_IS_ZERO');
  for (const text of [sent, journal, await readAll(store)]) {
    expect(text).toContain('gpt-5');
    expect(text).not.toContain(CANARY);
  }
});
