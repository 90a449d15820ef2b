// What does a coding agent's turn cost?
//
// Eight conversations grow from 60 to 600 KB in 60 turns; each response is a stream of 300 words and a tool call. For
// each API, they go through Envoy, a bare Node proxy, the gateways that also count tokens, and Flyball with limits and
// with all rules.
// Run: make bench ONLY=turn; SKIP='litellm chat' skips proxies and APIs

import { setTimeout as pause } from 'node:timers/promises';
import { FreshStarts } from './fresh-starts.ts';
import { installedPeers } from './peers/peer.ts';
import { median } from './percentile.ts';
import { familyBytes } from './pinned-process.ts';
import { TURN_APIS } from './turn/apis.ts';
import { Conversation } from './turn/conversation.ts';
import { GATEWAY_NAMES, installedGateways } from './turn/gateways.ts';
import { MESSAGES } from './turn/messages.ts';
import { SIDECARS, withProxies } from './turn/proxies.ts';
import { FORWARD, GATEWAY } from './turn/replicas.ts';
import type { TurnProxy } from './turn/turn-proxy.ts';
import { OUTPUT_TOKENS, type TurnApi } from './turn/workload.ts';

const LIMITS_ALONE: keyof typeof SIDECARS = 'flyball';
const ALL_RULES: keyof typeof SIDECARS = 'flyball+rules';
const STARTER: keyof typeof SIDECARS = 'flyball+starter';
const MIB = 1_024 * 1_024;
const REST_MS = 3_000;
const READY_ATTEMPTS = 120;

/**
 * A workload. Each conversation runs `firstTurns` unmeasured turns, then `ROUNDS` times `turnsPerRound` measured turns.
 */
type Load = {
  readonly conversations: number;
  readonly startBytes: number;
  readonly firstTurns: number;
  readonly turnsPerRound: number;
};

const ROUNDS = 6;
const WARM_UP: Load = { conversations: 8, startBytes: 0, firstTurns: 0, turnsPerRound: 4 };
const GROWING: Load = { conversations: 8, startBytes: 0, firstTurns: 0, turnsPerRound: 10 };
/** LiteLLM's Python path is slow, so it gets only the turns in the middle of one conversation, which have the mean size. */
const MIDDLE: Load = { conversations: 1, startBytes: 285_000, firstTurns: 2, turnsPerRound: 1 };
const LONG: Load = { conversations: 1, startBytes: 560_000, firstTurns: 1, turnsPerRound: 1 };
const HUGE: Load = { ...LONG, startBytes: 5_960_000 };

type Side = { readonly name: string; readonly proxy: TurnProxy; readonly load: Load };

/** The number of turns that each proxy has served. */
const answered = new Map<TurnProxy, number>();

/** The LiteLLM implementation (Rust or Python) that serves each API, as reported in its responses. */
const liteLlmPaths = new Map<TurnApi, string>();

/**
 * Runs conversation turns through a proxy. Rejects if LiteLLM switches between its Rust and Python paths within one
 * API.
 */
async function talk(
  api: TurnApi,
  proxy: TurnProxy,
  conversations: readonly Conversation[],
  turns: number,
): Promise<void> {
  await Promise.all(conversations.map((conversation) => conversation.talk(turns)));
  answered.set(proxy, (answered.get(proxy) ?? 0) + turns * conversations.length);
  for (const path of conversations.flatMap((conversation) => [...conversation.liteLlmPaths])) {
    if (path !== (liteLlmPaths.get(api) ?? path))
      throw new Error(`${proxy.name} took both paths for ${api.name}`);
    liteLlmPaths.set(api, path);
  }
}

async function callOnce(api: TurnApi, proxy: TurnProxy): Promise<void> {
  const conversation = new Conversation(api, proxy);
  await talk(api, proxy, [conversation], 1).finally(() => conversation.close());
}

/** Retries a first call until it succeeds, because a gateway may accept connections before it can route them. */
async function callWhenReady(api: TurnApi, proxy: TurnProxy): Promise<void> {
  for (let attempt = 1; attempt < READY_ATTEMPTS; attempt++) {
    if (
      await callOnce(api, proxy).then(
        () => true,
        () => false,
      )
    )
      return;
    await pause(500);
  }
  return callOnce(api, proxy);
}

function open(api: TurnApi, { name, proxy, load }: Side) {
  const conversations = Array.from(
    { length: load.conversations },
    () => new Conversation(api, proxy, load.startBytes),
  );
  const measured = async (turns: number): Promise<number> => {
    const beforeMicros = proxy.process.cpuMicros();
    await talk(api, proxy, conversations, turns);
    return proxy.process.cpuMicros() - beforeMicros;
  };
  return { name, load, conversations, talk: measured, micros: 0 };
}

/** Returns the mean CPU time per turn of each side, in microseconds. The sides alternate in each round. */
async function play(api: TurnApi, sides: readonly Side[]): Promise<ReadonlyMap<string, number>> {
  const players = sides.map((side) => open(api, side));
  for (const { talk, load } of players) await talk(load.firstTurns);
  for (let round = 0; round < ROUNDS; round++)
    for (const player of players) player.micros += await player.talk(player.load.turnsPerRound);
  for (const conversation of players.flatMap(({ conversations }) => conversations)) conversation.close();
  return new Map(
    players.map(({ name, load, micros }) => [
      name,
      micros / (ROUNDS * load.turnsPerRound * load.conversations),
    ]),
  );
}

/**
 * Returns the median latency in milliseconds that each proxy adds before the first event. The proxies take turns, one
 * call at a time.
 */
async function measureDelays(api: TurnApi, proxies: readonly TurnProxy[], providerUrl: string) {
  const direct = new Conversation(api, { baseOf: () => providerUrl });
  const sides = proxies.map((proxy) => ({ proxy, conversation: new Conversation(api, proxy) }));
  for (let turn = 0; turn < ROUNDS * GROWING.turnsPerRound; turn++) {
    await direct.talk(1);
    for (const { proxy, conversation } of sides) await talk(api, proxy, [conversation], 1);
  }
  for (const conversation of [direct, ...sides.map((side) => side.conversation)]) conversation.close();
  const addedMs = ({ firstEventMs }: Conversation): number =>
    median(firstEventMs.map((ms, turn) => ms - (direct.firstEventMs[turn] ?? Number.NaN)));
  return new Map(sides.map(({ proxy, conversation }) => [proxy.name, addedMs(conversation)]));
}

/** Checks that each proxy with metrics reports exactly the expected output tokens, and rejects otherwise. */
async function checkCounted(proxies: readonly TurnProxy[]): Promise<void> {
  // LiteLLM updates its metrics after the response.
  await pause(REST_MS);
  for (const proxy of proxies) {
    const [counted, played] = [await proxy.countedTokens?.(), (answered.get(proxy) ?? 0) * OUTPUT_TOKENS];
    if (counted !== undefined && counted !== played)
      throw new Error(`${proxy.name} counted ${counted} of ${played} output tokens`);
  }
}

function readMib(proxies: readonly TurnProxy[], field: Parameters<typeof familyBytes>[1]) {
  return new Map(proxies.map(({ name, process }) => [name, familyBytes(process.pid, field) / MIB]));
}

/**
 * Whether to measure this proxy. On LiteLLM's slow Python path, disabling metrics matters too little to justify a
 * second run.
 */
function isPlayed(api: TurnApi, name: string): boolean {
  return name !== 'litellm-no-metrics' || liteLlmPaths.get(api) !== 'python';
}

function sidesOf(api: TurnApi, proxies: readonly TurnProxy[]): Side[] {
  const isPython = liteLlmPaths.get(api) === 'python';
  return proxies
    .filter(({ name }) => isPlayed(api, name))
    .map((proxy) => ({
      name: proxy.name,
      proxy,
      load: isPython && proxy.name === 'litellm' ? MIDDLE : GROWING,
    }));
}

async function measure(proxies: readonly TurnProxy[], providerUrl: string) {
  for (const proxy of proxies) await callWhenReady(firstApi, proxy);
  await pause(REST_MS);
  const restMib = readMib(proxies, 'VmRSS');
  for (const api of apis.slice(1)) for (const proxy of proxies) await callOnce(api, proxy);
  const compiling = proxies.filter(({ name }) => name === 'undici' || name.startsWith('flyball'));
  // The warm-up is equally long however many APIs are selected.
  for (const api of TURN_APIS.flatMap((_, at) => apis[at % apis.length] ?? []))
    await Promise.all(compiling.map((proxy) => play(api, [{ name: proxy.name, proxy, load: WARM_UP }])));
  const growing = new Map<TurnApi, ReadonlyMap<string, number>>();
  for (const api of apis) growing.set(api, await play(api, sidesOf(api, proxies)));
  const delayMs = await measureDelays(firstApi, proxies, providerUrl);
  const peakMib = readMib(proxies, 'VmHWM');
  const sizes = proxies
    .filter(({ name }) => name === ALL_RULES)
    .flatMap((proxy) => [
      { name: '600 KB', proxy, load: LONG },
      { name: '6 MB', proxy, load: HUGE },
    ]);
  const sized = new Map<TurnApi, ReadonlyMap<string, number>>();
  for (const api of apis) sized.set(api, await play(api, sizes));
  await checkCounted(proxies);
  const ms = (api: TurnApi, name: string): number =>
    (growing.get(api)?.get(name) ?? sized.get(api)?.get(name) ?? Number.NaN) / 1_000;
  return { ms, delayMs, restMib, peakMib };
}

type Start = Awaited<ReturnType<typeof measure>>;

/** A column for each API. */
function byApi(read: (start: Start, api: TurnApi, name: string) => number) {
  return Object.fromEntries(
    apis.map((api) => [api.name, (start: Start, name: string) => read(start, api, name)]),
  );
}

const skipped: readonly string[] = process.env.SKIP?.match(/\S+/g) ?? [];
const skippable = [
  'undici',
  ...GATEWAY_NAMES,
  LIMITS_ALONE,
  STARTER,
  GATEWAY,
  ...TURN_APIS.map(({ name }) => name),
];
if (skipped.some((name) => !skippable.includes(name))) {
  console.error(`SKIP="${process.env.SKIP}" may name only: ${skippable.join(' ')}`);
  process.exit(2);
}
const isWanted = (name: string): boolean => !skipped.includes(name);
const apis = TURN_APIS.filter(({ name }) => isWanted(name));
const [firstApi = MESSAGES] = apis;
const peers = installedPeers((['envoy', 'undici'] as const).filter(isWanted));
const gateways = installedGateways(GATEWAY_NAMES.filter(isWanted));
const sidecars = Object.entries(SIDECARS).filter(([name]) => isWanted(name));
const hasReplicas = isWanted(GATEWAY);
const names = [
  ...peers,
  ...gateways,
  ...sidecars.map(([name]) => name),
  ...(hasReplicas ? [GATEWAY, FORWARD] : []),
];
const starts = await FreshStarts.measure(5, () =>
  withProxies({ peers, gateways, sidecars, hasReplicas }, measure),
);

for (const [api, path] of liteLlmPaths) console.log(`litellm serves ${api.name} on its ${path} path`);
starts.printTable(
  'CPU ms/turn',
  names,
  byApi(({ ms }, api, name) => ms(api, name)),
);
starts.printTable(`ms added before the first event of ${firstApi.name}, and MiB of all processes`, names, {
  'first event': ({ delayMs }, name) => delayMs.get(name) ?? Number.NaN,
  'after one call': ({ restMib }, name) => restMib.get(name) ?? Number.NaN,
  peak: ({ peakMib }, name) => peakMib.get(name) ?? Number.NaN,
});
starts.printTable(
  'CPU against Envoy',
  names,
  byApi(({ ms }, api, name) => ms(api, name) / ms(api, 'envoy')),
);
starts.printTable(
  `CPU ms/turn of ${ALL_RULES}, one conversation`,
  ['600 KB', '6 MB'],
  byApi(({ ms }, api, name) => ms(api, name)),
);
for (const api of apis) {
  for (const base of [...peers, ...gateways.filter((name) => isPlayed(api, name))])
    starts.printRatio(
      `turn_${api.name}_cpu_vs_${base.replaceAll('-', '_')}`,
      ({ ms }) => ms(api, ALL_RULES) / ms(api, base),
    );
  if (isWanted(LIMITS_ALONE))
    starts.printRatio(
      `turn_${api.name}_rules_cpu_vs_limits`,
      ({ ms }) => ms(api, ALL_RULES) / ms(api, LIMITS_ALONE),
    );
  if (isWanted(STARTER))
    starts.printRatio(
      `turn_${api.name}_starter_cpu_vs_rules`,
      ({ ms }) => ms(api, STARTER) / ms(api, ALL_RULES),
    );
  const counting = gateways.filter((name) => name !== 'litellm-no-metrics');
  if (counting.length > 0)
    starts.printRatio(
      `turn_${api.name}_cpu_vs_fastest_counting`,
      ({ ms }) => ms(api, ALL_RULES) / Math.min(...counting.map((name) => ms(api, name))),
    );
  if (hasReplicas && counting.length > 0)
    starts.printRatio(
      `turn_${api.name}_gateway_cpu_vs_fastest_counting`,
      ({ ms }) => ms(api, GATEWAY) / Math.min(...counting.map((name) => ms(api, name))),
    );
  if (hasReplicas)
    starts.printRatio(
      `turn_${api.name}_forward_cpu_vs_gateway`,
      ({ ms }) => ms(api, FORWARD) / ms(api, GATEWAY),
    );
  starts.printRatio(`turn_${api.name}_6mb_vs_600kb`, ({ ms }) => ms(api, '6 MB') / ms(api, '600 KB'));
}
