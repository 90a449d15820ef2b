// What does a stream cost more where the tool calls of a model are decided?
//
// Flyball with a restricted tool against the same without, started five times. Streams of 50 events, 32 at a time; in those with a
// call, which is allowed, 10 events are its own. Paced, the events come one by one, as from a model; unpaced, many in one read.
// Run: make build-bench, then npx --no-install node bench/model-tools.ts

import { load } from './load.ts';
import { POLICIES, startFlyball } from './peers/flyball.ts';
import { chatUrl, compiled, withoutProxies } from './peers/peer.ts';
import { median } from './percentile.ts';
import { LOAD_CORE, type PinnedProcess, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { printRatio, printTable } from './report.ts';
import { alternate, type Slices } from './slices.ts';

const STARTS = 5;
const ROUNDS = 3;
const SECONDS = 0.7;
const STREAMS = 32;
const BODY = chatRequest(1_024, true);

const QUERIES = {
  text_paced: '?pace=2',
  call_paced: '?pace=2&call',
  text_unpaced: '?pace=0',
  call_unpaced: '?pace=0&call',
};

async function measure({ flyball }: { flyball: PinnedProcess }): Promise<Record<string, number>> {
  const micros: Record<string, number> = {};
  for (const [kind, query] of Object.entries(QUERIES)) {
    const url = new URL(query, chatUrl(`${flyball.firstLine}/openai/v1`));
    const beforeMicros = flyball.cpuMicros();
    const { calls } = await load({ url, body: BODY }, STREAMS, SECONDS);
    micros[kind] = (flyball.cpuMicros() - beforeMicros) / calls;
  }
  return micros;
}

async function startAndMeasure(upstream: string): Promise<Slices<string>> {
  const env = withoutProxies(process.env);
  const peers = [
    { name: 'without', flyball: await startFlyball(upstream, env) },
    {
      name: 'with',
      flyball: await startFlyball(upstream, env, `${POLICIES}  restrictedTools: ["delete_*"]\n`),
    },
  ];
  // The first rounds warm up.
  await alternate(peers, ROUNDS, measure);
  const slices = await alternate(peers, ROUNDS, measure);
  await Promise.all(peers.map(({ flyball }) => flyball.stop()));
  return slices;
}

const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
const starts: Slices<string>[] = [];
for (let start = 0; start < STARTS; start++) starts.push(await startAndMeasure(`${upstream.firstLine}/v1`));
await upstream.stop();

function toCells(peer: string, kind: string): string[] {
  const micros = starts.map((slices) => Math.round(slices.median(peer, kind)));
  return [String(median(micros)), `${Math.min(...micros)} to ${Math.max(...micros)}`];
}

const kinds = Object.keys(QUERIES);
printTable(
  ['CPU us/stream', 'without', 'range', 'with', 'range'],
  kinds.map((kind) => [kind, ...toCells('without', kind), ...toCells('with', kind)]),
);
for (const kind of kinds)
  printRatio(
    `cpu_${kind}_vs_no_tool_rule`,
    median(starts.map((slices) => slices.ratio('with', 'without', kind))),
  );
