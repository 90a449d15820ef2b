// What does the starter policy add to a turn with a long history?
//
// The model's call is a write through an MCP tool, or has an address, so the starter searches the conversation. Each turn
// is compared with the same turn under one rule on actions. A first turn has a history that the sidecar has never seen.
// Run: make bench ONLY=turn-history

import { printCheck, printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';
import { createBlockMonitor } from './turn/blocks.ts';
import { Conversation } from './turn/conversation.ts';
import { HISTORY_LOADS } from './turn/history-loads.ts';
import { SIDECARS, withProxies } from './turn/proxies.ts';
import type { TurnProxy } from './turn/turn-proxy.ts';
import type { TurnApi } from './turn/workload.ts';

const RULES = 'flyball+rules';
const STARTER = 'flyball+starter';
/** The monitor costs CPU, so it has a sidecar of its own. */
const MONITORED = 'monitored';

const SIZES = { '600kb': 600_000, '2mb': 2_000_000 };
const WARM_UP_ROUNDS = 4;
const ROUNDS = 9;
const LATER_TURNS = 8;
const MAX_RATIO = 1.5;
const MAX_BLOCK_MS = 15;

const monitor = await createBlockMonitor();

async function takeBlockMs({ name }: TurnProxy): Promise<number> {
  return name === MONITORED ? await monitor.readLongestMs() : 0;
}

/** Plays one new conversation. Returns the CPU time of its turns, and their longest block, in milliseconds. */
async function play(load: TurnApi, proxy: TurnProxy, startBytes: number) {
  const conversation = new Conversation(load, proxy, startBytes);
  const cpuMsOf = async (turns: number): Promise<number> => {
    const beforeMicros = proxy.process.cpuMicros();
    await conversation.talk(turns);
    return (proxy.process.cpuMicros() - beforeMicros) / 1_000 / turns;
  };
  await takeBlockMs(proxy);
  const first = await cpuMsOf(1);
  const later = await cpuMsOf(LATER_TURNS);
  conversation.close();
  return { first, later, block: await takeBlockMs(proxy) };
}

const sidecars = [
  [RULES, SIDECARS[RULES]],
  [STARTER, SIDECARS[STARTER]],
  [MONITORED, SIDECARS[STARTER]],
] as const;
const envOf = (name: string) => (name === MONITORED ? monitor.env : undefined);

const results = await withProxies({ peers: [], gateways: [], sidecars, envOf }, async (proxies) => {
  for (const load of HISTORY_LOADS)
    await alternate(proxies, WARM_UP_ROUNDS, (proxy) => play(load, proxy, SIZES['600kb']));
  const measured = [];
  for (const load of HISTORY_LOADS)
    for (const [size, bytes] of Object.entries(SIZES)) {
      const slices = await alternate(proxies, ROUNDS, (proxy) => play(load, proxy, bytes));
      measured.push({ name: `${load.name}_${size}`, slices });
    }
  return measured;
});

printTable(
  [
    'CPU ms',
    'first, rules',
    'first, starter',
    'later, rules',
    'later, starter',
    'block, median',
    'block, worst',
  ],
  results.map(({ name, slices }) => [
    name,
    ...[
      ...(['first', 'later'] as const).flatMap((turn) =>
        [RULES, STARTER].map((each) => slices.median(each, turn)),
      ),
      slices.median(MONITORED, 'block'),
      slices.largest(MONITORED, 'block'),
    ].map((ms) => ms.toFixed(1)),
  ]),
);
for (const { name, slices } of results)
  for (const turn of ['first', 'later'] as const)
    printRatio(`history_${name}_${turn}_vs_rules`, slices.ratio(STARTER, RULES, turn));
printCheck(
  results.every(({ slices }) => slices.ratio(STARTER, RULES, 'later') <= MAX_RATIO),
  `a later turn under the starter costs at most ${MAX_RATIO} times a turn under one rule on actions`,
);
printCheck(
  results.every(({ slices }) => slices.median(MONITORED, 'block') <= MAX_BLOCK_MS),
  `a conversation's longest block is at most ${MAX_BLOCK_MS} ms`,
);
