// Compares every dashboard panel with the mock provider's meter, on a real Prometheus. The test scrapes real sidecars
// and replicas itself, and imports the samples 30 s apart, so that it takes seconds.

import { expect, it, onTestFinished } from 'vitest';
import { preferredOwner, SHARDS } from '../../core/lease/protocol/shard.ts';
import type { Totals } from '../../examples/provider/meter.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { Secret } from '../../lib/runtime/secret.ts';
import { startSlack } from '../lib/notices/mock-slack.ts';
import { startPrometheus } from '../lib/notices/monitoring.ts';
import { ControlWorld, type WorldReplica } from '../operator/control-world.ts';
import { EVER } from '../operator/history/sample-sums.ts';
import { readiness, startControlled } from '../sidecar/control/controlled.ts';
import { askChat, chatBody } from '../sidecar/front-ends/http/chat.ts';
import { type Governed, policyOf } from '../sidecar/governed.ts';
import { until } from '../sidecar/until.ts';
import { GROUPS } from './alert-rules.ts';
import { DASHBOARD, type Sample, toQuery } from './dashboard-panels.ts';

const SCRAPE_S = 30;
const RANGE_S = 3_600;
const BUDGET_CALLS = 20;
const LIMITS = policyOf([
  `{name: calls, unit: Requests, budget: {limit: ${BUDGET_CALLS}, period: Total}, warnAt: [10]}`,
  '{name: slot, unit: Concurrency, per: [pod], max: 1, onLimit: {maxWait: 40s}}',
  // Slots are not leased here, so every call sends a reserve request, even if its share of the budget has arrived.
  '{name: slots, unit: Concurrency, max: 10}',
  '{name: never, unit: Requests, match: {models: [gpt-4o]}, per: [pod], rates: [{limit: 0, window: 1h}]}',
]);
const TRIAL = policyOf(
  ['{name: trial, unit: Requests, per: [pod], rates: [{limit: 3, window: 1h}]}'],
  '  mode: Shadow\n',
);
const POLICY = `${LIMITS}---\n${TRIAL.replace('name: test', 'name: trial')}`.replaceAll(
  'metadata: {',
  'metadata: {namespace: team, ',
);

/** Records scrapes in virtual time, with the labels that the chart's PodMonitors add. */
class Scrapes {
  readonly samples: string[] = [];
  timeS = Math.floor(Date.now() / 1_000) - RANGE_S;

  readonly clock = { ...createClock(), nowMs: () => 1_000 * this.timeS, wallMs: () => 1_000 * this.timeS };

  /** Scrapes the pods once, and records the result for this many intervals. */
  async add(replicas: readonly WorldReplica[], sidecar: Governed, intervals = 1): Promise<void> {
    const texts = await Promise.all([sidecar.metrics(), ...replicas.map(metricsOf)]);
    const pods = [
      'namespace="team",pod="steady"',
      ...replicas.map(({ name }) => `namespace="flyball",pod="${name}"`),
    ];
    const lines = texts.flatMap((text, at) =>
      [...text.matchAll(/^(\w+)(?:{(.*)})? (\S+)$/gm)].map(
        ([, name, labels, value]) => `${name}{${pods[at]}${labels ? `,${labels}` : ''}} ${value}`,
      ),
    );
    for (let interval = 0; interval < intervals; interval++) {
      this.timeS += SCRAPE_S;
      this.samples.push(...lines.map((line) => `${line} ${this.timeS}`));
    }
  }
}

async function metricsOf({ healthPort }: WorldReplica): Promise<string> {
  return (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text();
}

/** Waits until no shard will move any more. */
async function untilBalanced(replicas: readonly WorldReplica[]): Promise<void> {
  const names = replicas.map(({ name }) => name);
  const settledAt = ({ name, state }: WorldReplica) =>
    [...state.shards].filter(
      ([shard, status]) => status === 'serving' && preferredOwner(shard, names) === name,
    );
  await until(
    () => replicas.flatMap(settledAt).length,
    (count) => count === SHARDS,
  );
}

/** Starts a sidecar in front of a provider of its own. */
async function startPod(replicas: readonly WorldReplica[], tenant: string, agent: string) {
  let heldUntil = Promise.resolve();
  const pod = await startControlled(
    replicas.map(({ address }) => address),
    {
      workload: { tenant, agent },
      settings: { namespace: tenant },
      provider: { behaviour: () => ({ heldUntil, cacheReadTokens: 32 }) },
    },
  );
  await until(
    () => readiness(pod),
    ({ status }) => status === 200,
  );
  /** Makes two calls, of which one is held. */
  const callTwice = async (): Promise<void> => {
    const gate = Promise.withResolvers<void>();
    heldUntil = gate.promise;
    const calls = [askChat(pod, chatBody({})), askChat(pod, chatBody({}))];
    await until(pod.metrics, (text) => text.includes('flyball_held_calls 1'));
    gate.resolve();
    expect(await Promise.all(calls)).toMatchObject([{ status: 200 }, { status: 200 }]);
    // A sidecar caches its metrics for up to a second.
    await until(pod.metrics, (text) => text.includes(`status="2xx"} ${pod.provider.meter.total().calls}`));
  };
  return { ...pod, callTwice };
}

/** Runs a pod that makes one call, and ends without being scraped. Resolves to its provider's totals. */
async function runJob(replicas: readonly WorldReplica[], namespace: string): Promise<Totals> {
  const pod = await startPod(replicas, namespace, 'job');
  await askChat(pod, chatBody({}));
  await pod.close();
  return pod.provider.meter.total();
}

/** Runs a steady pod and three short ones. After a fourth, it replaces both replicas before their next scrape. */
async function play() {
  const [world, scrapes, slack] = [new ControlWorld(), new Scrapes(), await startSlack()];
  onTestFinished(() => world.close());
  const start = () =>
    world.start(POLICY, {
      scrapeClock: scrapes.clock,
      settings: { noticeSlack: new Secret([slack.url]), concurrencyShares: 'off' },
    });
  const replicas = [await start(), await start()] as const;
  const untilReported = (bills: readonly Totals[]) =>
    until(
      () => replicas[0].admin.usage({ ...EVER, by: [] }),
      ([all]) => all?.outputTokens === sumOf(bills, 'outputTokens'),
    );
  await untilBalanced(replicas);
  const steady = await startPod(replicas, 'team', 'steady');
  await scrapes.add(replicas, steady, RANGE_S / SCRAPE_S);
  const startMs = performance.now();
  await askChat(steady, chatBody({ model: 'gpt-4o' }));
  await steady.callTwice();
  await scrapes.add(replicas, steady);
  await steady.callTwice();
  const elapsedS = (performance.now() - startMs) / 1_000;
  const jobs = [await runJob(replicas, 'team'), await runJob(replicas, 'team')];
  const bills = [steady.provider.meter.total(), ...jobs];
  const elsewhere = await runJob(replicas, 'shop');
  await untilReported([...bills, elsewhere]);
  const budgetRatio = sumOf(bills, 'calls') / BUDGET_CALLS;
  await until(
    async () => (await Promise.all(replicas.map(metricsOf))).join(),
    (text) =>
      text.includes('outcome="delivered"} 1') &&
      text.includes(`limit="calls"} ${budgetRatio}\n`) &&
      text.split('{policies="newest"} 1\n').length === 3,
  );
  for (let count = 0; count < 8; count++) await scrapes.add(replicas, steady);
  const before = { timeS: scrapes.timeS, bills, budgetRatio, elapsedS, notices: slack.texts.length };
  const lastJob = await runJob(replicas, 'team');
  await untilReported([...bills, elsewhere, lastJob]);
  await world.close();
  const successor = await start();
  await scrapes.add([successor], steady);
  return { samples: scrapes.samples, before, after: { timeS: scrapes.timeS, bills: [...bills, lastJob] } };
}

function sumOf(bills: readonly Totals[], amount: Exclude<keyof Totals, 'answersByStatus'>): number {
  return bills.reduce((sum, bill) => sum + bill[amount], 0);
}

const between = (least: number, most: number): unknown =>
  expect.toSatisfy((value: number) => value >= least && value <= most, `from ${least} to ${most}`);

/** A sidecar rounds up the cost of each call, whereas the provider rounds only its total. */
const about = (value: number): unknown => between(0.99 * value, 1.01 * value);
const perSecond = (count: number): unknown => about(count / RANGE_S);

/** The dollars of each agent. The first bill is that of the steady pod. */
function spendOf(bills: readonly Totals[]) {
  const dollarsOf = (own: readonly Totals[]) => about(sumOf(own, 'costMicros') / 1_000_000);
  return { steady: dollarsOf(bills.slice(0, 1)), job: dollarsOf(bills.slice(1)) };
}

/** What each panel must show, by legend. The meter has no durations, so those are bounded by the caller's. */
function expectedPanels({
  bills,
  budgetRatio,
  elapsedS,
  notices,
}: Awaited<ReturnType<typeof play>>['before']) {
  // A quantile may be as high as the upper bound of its bucket.
  const duration = between(Number.MIN_VALUE, 6 * elapsedS + 0.01);
  return {
    'Spend in this range': spendOf(bills),
    Budgets: { 'team/test calls': budgetRatio },
    'Spend per hour': spendOf(bills),
    Tokens: {
      'gpt-5-mini input': perSecond(sumOf(bills, 'inputTokens')),
      'gpt-5-mini cache_read': perSecond(sumOf(bills, 'cacheReadTokens')),
      'gpt-5-mini output': perSecond(sumOf(bills, 'outputTokens')),
    },
    Decisions: {
      allow: perSecond(sumOf(bills, 'calls') - 2),
      hold: perSecond(2),
      deny: perSecond(1),
      shadow: perSecond(1),
    },
    'Denied calls by limit': { 'team/test never': perSecond(1) },
    'Denied calls by class': { FORBIDDEN: perSecond(1) },
    'Hold time (p95)': { admitted: duration },
    'Latency added by sidecars (p99)': { added: duration, 'of which reserve requests to owners': duration },
    Notices: { 'slack delivered': perSecond(60 * notices), 'slack failed': 0, 'slack dropped': 0 },
    Sidecars: { newest: 1, older: 0, refused: 0 },
    'Control plane': {
      'shards serving': 64,
      'shards loading': 0,
      'shards broken': 0,
      'seconds without etcd': 0,
    },
  };
}

it('every panel matches the meter, with pods that are never scraped and replicas that are replaced', async () => {
  const { samples, before, after } = await play();
  const ask = await startPrometheus({}, samples);
  const query = async (expr: string, timeS: number) =>
    (await ask<{ result: Sample[] }>('query', { query: toQuery(expr, 'team', RANGE_S), time: String(timeS) }))
      .result;
  const readPanels = async (timeS: number) => {
    const panels: Record<string, Record<string, number>> = {};
    for (const { title, targets } of DASHBOARD.panels) {
      const lines: Record<string, number> = {};
      for (const { expr, legendFormat } of targets) {
        const series = await query(expr, timeS);
        expect.soft(series, expr).not.toEqual([]);
        for (const { metric, value } of series)
          lines[legendFormat.replace(/{{(\w+)}}/g, (_, label) => String(metric[label]))] = Number(value[1]);
      }
      panels[title] = lines;
    }
    return panels;
  };
  expect.soft(await readPanels(before.timeS)).toEqual(expectedPanels(before));
  expect.soft((await readPanels(after.timeS))['Spend in this range']).toEqual(spendOf(after.bills));

  const creep = GROUPS.find(({ name }) => name === 'flyball-creep')?.rules[0]?.expr ?? '';
  const usage = await query(creep, after.timeS);
  const job = usage.find(({ metric }) => metric.namespace === 'team' && metric.agent === 'job');
  const tokens = after.bills
    .slice(1)
    .map((bill) => bill.inputTokens + bill.cacheReadTokens + bill.outputTokens);
  expect(Number(job?.value[1])).toEqual(about(tokens.reduce((a, b) => a + b) / 1_000));
});
