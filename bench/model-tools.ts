// What does a stream cost more where the tool calls of a model are decided?
//
// Compares Flyball with and without a restricted tool, over five starts. Streams have 50 events and run 32 at a time.
// In streams with a tool call, which is allowed, 10 events belong to the call. Paced events arrive one by one, as from
// a model; unpaced, many arrive in one read. The two sides alternate every 0.1 s or so, because the speed of a shared
// machine changes within a second. A figure is the CPU time of all turns.
// Run: make build-bench, then npx --no-install node bench/model-tools.ts

import { POLICIES, startFlyball } from './peers/flyball.ts';
import { chatUrl, compiled, withoutProxies } from './peers/peer.ts';
import { median } from './percentile.ts';
import { LOAD_CORE, type PinnedProcess, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { RawClient } from './raw-client.ts';
import { printRatio, printTable } from './report.ts';

const STARTS = 5;
/** Each side uses about 2 s of CPU over these turns. The system counts CPU time in steps of 10 ms. */
const TURNS = 30;
const WARM_UP_TURNS = 20;
const CONNECTIONS = 32;
const BODY = chatRequest(1_024, true);

/** `repeats`: streams of one connection in a turn. */
const KINDS = [
  { name: 'text_paced', query: '?pace=2', repeats: 1 },
  { name: 'call_paced', query: '?pace=2&call', repeats: 1 },
  { name: 'text_unpaced', query: '?pace=0', repeats: 8 },
  { name: 'call_unpaced', query: '?pace=0&call', repeats: 8 },
];

/** Microseconds of CPU for one stream, of each side. */
async function measure(
  flyballs: readonly PinnedProcess[],
  { query, repeats }: (typeof KINDS)[number],
  turns: number,
): Promise<number[]> {
  const sides = flyballs.map((flyball) => {
    const url = new URL(query, chatUrl(`${flyball.firstLine}/openai/v1`));
    const clients = Array.from({ length: CONNECTIONS }, () => new RawClient({ url, body: BODY }));
    return { flyball, clients, beforeMicros: flyball.cpuMicros() };
  });
  const repeat = async (client: RawClient): Promise<void> => {
    for (let stream = 0; stream < repeats; stream++) await client.call();
  };
  for (let turn = 0; turn < turns; turn++)
    for (const { clients } of turn % 2 === 0 ? sides : sides.toReversed())
      await Promise.all(clients.map(repeat));
  const usedMicros = sides.map(({ flyball, beforeMicros }) => flyball.cpuMicros() - beforeMicros);
  for (const client of sides.flatMap(({ clients }) => clients)) client.close();
  return usedMicros.map((micros) => micros / (turns * CONNECTIONS * repeats));
}

/** By kind: without the rule, and with it. */
async function startAndMeasure(upstream: string): Promise<Map<string, number[]>> {
  const env = withoutProxies(process.env);
  const flyballs = [
    await startFlyball(upstream, env),
    await startFlyball(upstream, env, `${POLICIES}  restrictedTools: ["delete_*"]\n`),
  ];
  const micros = new Map<string, number[]>();
  // Run unpaced streams first. A process that begins with slow streams sometimes keeps allocating its calls in the old
  // generation. Two identical processes then differ by a tenth or more.
  for (const kind of KINDS.toReversed()) await measure(flyballs, kind, WARM_UP_TURNS);
  for (const kind of KINDS) micros.set(kind.name, await measure(flyballs, kind, TURNS));
  await Promise.all(flyballs.map((flyball) => flyball.stop()));
  return micros;
}

const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
const starts: Map<string, number[]>[] = [];
for (let start = 0; start < STARTS; start++) starts.push(await startAndMeasure(`${upstream.firstLine}/v1`));
await upstream.stop();

function toCells(values: readonly number[], digits: number): string[] {
  const range = [Math.min(...values), Math.max(...values)].map((value) => value.toFixed(digits));
  return [median(values).toFixed(digits), range.join(' to ')];
}

const results = KINDS.map(({ name }) => {
  const ofSide = (side: number): number[] => starts.map((micros) => micros.get(name)?.[side] ?? Number.NaN);
  const [plain, guarded] = [ofSide(0), ofSide(1)];
  return { name, plain, guarded, ratios: guarded.map((micros, at) => micros / (plain[at] ?? Number.NaN)) };
});
printTable(
  ['CPU us/stream', 'without', 'range', 'with', 'range', 'ratio', 'range'],
  results.map(({ name, plain, guarded, ratios }) => [
    name,
    ...toCells(plain, 0),
    ...toCells(guarded, 0),
    ...toCells(ratios, 2),
  ]),
);
for (const { name, ratios } of results) printRatio(`cpu_${name}_vs_no_tool_rule`, median(ratios));
