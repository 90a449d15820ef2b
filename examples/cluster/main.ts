// `make demo-cluster`: eight agents, each with a sidecar, share two limits. Meanwhile a control replica is killed, a
// sidecar is frozen, another is disconnected, and a limit is lowered. No traffic leaves this machine: the provider is a
// mock, and its meter decides the result.

import { parseArgs } from 'node:util';
import { type LiveView, startLiveView } from '../demo/live-view.ts';
import type { Arrival, Meter } from '../provider/meter.ts';
import { createProvider, type Provider } from '../provider/provider.ts';
import { type Cluster, type Sidecar, startCluster } from './cluster.ts';
import { MODELS, TOOLS } from './limits.ts';
import { call, type Demand, startLoad } from './load.ts';
import { arrivalsOf, type Run, reportRun } from './report.ts';
import { type Events, type Plan, playScenario } from './scenario.ts';
import { longestTravelMs, readAllowedTimes } from './travel.ts';

const AGENTS = ['greedy', 'ann', 'ben', 'cem', 'dan', 'eva', 'fay', 'gus'];
const FULL: Plan = { calmMs: 6_000, frozenMs: 8_000, cutMs: 8_000, loweredMs: 10_000 };
const SHORT: Plan = { calmMs: 1_000, frozenMs: 2_000, cutMs: 3_000, loweredMs: 3_000 };

const LIMITS = [MODELS, TOOLS];

/** The total demand as a multiple of the limit. The first agent sends as much as all others together. */
const OVERLOAD = 3.4;

const { values } = parseArgs({ options: { short: { type: 'boolean', default: false } } });
const write = (text: string): void => void process.stdout.write(text);

// The cluster's processes exit with this process, even if they are frozen.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

const provider = await createProvider();
const agents = values.short ? AGENTS.slice(0, 3) : AGENTS;
write(`Starting an etcd, 2 control replicas, and a sidecar for each of ${agents.length} agents ...\n`);
const cluster = await startCluster({ agents, limits: LIMITS, provider });
const played = await play(cluster, values.short ? SHORT : FULL, provider).finally(cluster.close);
const { text, isKept } = reportRun(judgeable(played, cluster, provider));
write(`\n${text}\n`);
process.exitCode = isKept ? 0 : 1;
await provider.close();

type Played = Events & Pick<Run, 'startMs' | 'endMs' | 'offers'>;

async function play({ sidecars, ...rest }: Cluster, plan: Plan, { meter }: Provider): Promise<Played> {
  // Warm up, because the first calls of a process are slow.
  await Promise.all(sidecars.flatMap((sidecar) => LIMITS.map((limit) => call(sidecar, limit))));
  const startMs = meter.nowMs();
  const load = startLoad(demandsOf(sidecars), meter.nowMs);
  const absent = new Map<string, string>();
  const view = startView(meter, absent);
  const say = (event: string): void => {
    const seconds = ((meter.nowMs() - startMs) / 1_000).toFixed(1);
    view.say(`${seconds.padStart(5)} s  ${event}`);
  };
  say(`agents offer ${OVERLOAD} times the load that the limits allow`);
  const events = await playScenario({ sidecars, ...rest }, plan, {
    nowMs: meter.nowMs,
    say,
    absent,
  });
  load.stop();
  const endMs = meter.nowMs();
  say('the end');
  view.stop();
  return { ...events, startMs, endMs, offers: load.offers };
}

/** Builds the input of the report from the meter, after all processes have exited. */
function judgeable({ lowered, ...played }: Played, { sidecars }: Cluster, { meter }: Provider): Run {
  const { arrivals } = meter.report();
  const sinceMs = Date.now() - meter.nowMs();
  const logs = sidecars.map(({ decisionLog }) => decisionLog);
  const limits = LIMITS.map((limit) => {
    const arrivedMs = arrivalsOf({ ...played, arrivals }, limit).map(({ atMs }) => atMs + sinceMs);
    const first = { fromMs: played.startMs, perSecond: limit.perSecond };
    const later = { fromMs: lowered.sinceMs, perSecond: lowered.limit.perSecond };
    return {
      limit,
      terms: lowered.limit.policy === limit.policy ? ([first, later] as const) : ([first] as const),
      travelMs: longestTravelMs(readAllowedTimes(logs, limit), arrivedMs),
    };
  });
  // Extend the period to the last arrival, because calls still in transit at the end were allowed within it.
  const endMs = Math.max(played.endMs, arrivals.at(-1)?.atMs ?? 0);
  return { ...played, agents, arrivals, limits, endMs };
}

function demandsOf(sidecars: readonly Sidecar[]): readonly Demand[] {
  return LIMITS.flatMap((limit) => {
    const half = (limit.perSecond * OVERLOAD) / 2;
    return sidecars.map((sidecar, i) => ({
      sidecar,
      limit,
      perSecond: i === 0 ? half : half / (sidecars.length - 1),
    }));
  });
}

/** Shows the calls that reached the provider in the last second, by limit and by agent. */
function startView(meter: Meter, absent: ReadonlyMap<string, string>): LiveView {
  const describe = (): readonly string[] => {
    const { arrivals } = meter.report();
    const recent = arrivals.filter(({ atMs }) => atMs > meter.nowMs() - 1_000);
    const count = (isMeant: (arrival: Arrival) => boolean): string => `${recent.filter(isMeant).length}/s`;
    return [
      ...LIMITS.map(({ policy, providerPath }) => `${policy} ${count(({ path }) => path === providerPath)}`),
      ...agents.map((agent) => `${agent} ${absent.get(agent) ?? count(({ account }) => account === agent)}`),
    ];
  };
  return startLiveView(describe, process.stdout.isTTY, write);
}
