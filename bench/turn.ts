// What does a coding agent's turn cost?
//
// Eight conversations grow from 60 to 600 KB in 60 turns; each answer is a stream of 300 words and a tool call. In each
// API they go through Envoy, a bare Node proxy, LiteLLM, and Flyball with limits and with all rules.
// Run: make bench ONLY=turn; SKIP='litellm chat' leaves proxies and APIs out

import { FreshStarts } from './fresh-starts.ts';
import { installedPeers } from './peers/peer.ts';
import { TURN_APIS } from './turn/apis.ts';
import { Conversation } from './turn/conversation.ts';
import { SIDECARS, type TurnProxy, withProxies } from './turn/proxies.ts';
import type { TurnApi } from './turn/workload.ts';

const ALL_RULES: keyof typeof SIDECARS = 'flyball+rules';
const MIB = 1_024 * 1_024;

/** Conversations that take `ROUNDS` times `turnsPerRound` measured turns each, after `firstTurns` others. */
type Load = {
  readonly conversations: number;
  readonly startBytes: number;
  readonly firstTurns: number;
  readonly turnsPerRound: number;
};

const ROUNDS = 6;
const WARM_UP: Load = { conversations: 8, startBytes: 0, firstTurns: 0, turnsPerRound: 4 };
const GROWING: Load = { conversations: 8, startBytes: 0, firstTurns: 0, turnsPerRound: 10 };
/** LiteLLM is slow, so it gets only the turns in the middle of one conversation, which have the mean size. */
const MIDDLE: Load = { conversations: 1, startBytes: 285_000, firstTurns: 2, turnsPerRound: 1 };
const LONG: Load = { conversations: 1, startBytes: 560_000, firstTurns: 1, turnsPerRound: 1 };
const HUGE: Load = { ...LONG, startBytes: 5_960_000 };

type Side = { readonly name: string; readonly proxy: TurnProxy; readonly load: Load };

/** The turns that each proxy has answered. */
const answered = new Map<TurnProxy, number>();

function open(api: TurnApi, { name, proxy, load }: Side) {
  const conversations = Array.from(
    { length: load.conversations },
    () => new Conversation(api, proxy.baseOf(api), load.startBytes),
  );
  const talk = async (turns: number): Promise<number> => {
    const beforeMicros = proxy.process.cpuMicros();
    await Promise.all(conversations.map((conversation) => conversation.talk(turns)));
    answered.set(proxy, (answered.get(proxy) ?? 0) + turns * conversations.length);
    return proxy.process.cpuMicros() - beforeMicros;
  };
  return { name, load, conversations, talk, micros: 0 };
}

/** The mean microseconds of CPU for a turn, by side. The sides alternate in each round. */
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

async function measure(proxies: readonly TurnProxy[]) {
  const compiling = proxies.filter(({ name }) => name === 'undici' || name in SIDECARS);
  // The warm-up is equally long however many APIs are selected.
  for (const api of TURN_APIS.flatMap((_, at) => apis[at % apis.length] ?? []))
    await Promise.all(compiling.map((proxy) => play(api, [{ name: proxy.name, proxy, load: WARM_UP }])));
  const sides = proxies.map((proxy) => ({
    name: proxy.name,
    proxy,
    load: proxy.name === 'litellm' ? MIDDLE : GROWING,
  }));
  const growing = new Map<TurnApi, ReadonlyMap<string, number>>();
  for (const api of apis) growing.set(api, await play(api, sides));
  const mib = new Map(proxies.map(({ name, process }) => [name, process.residentBytes() / MIB]));
  const sizes = proxies
    .filter(({ name }) => name === ALL_RULES)
    .flatMap((proxy) => [
      { name: '600 KB', proxy, load: LONG },
      { name: '6 MB', proxy, load: HUGE },
    ]);
  const sized = new Map<TurnApi, ReadonlyMap<string, number>>();
  for (const api of apis) sized.set(api, await play(api, sizes));
  for (const proxy of proxies) await proxy.checkCounted?.(answered.get(proxy) ?? 0);
  const ms = (api: TurnApi, name: string): number =>
    (growing.get(api)?.get(name) ?? sized.get(api)?.get(name) ?? Number.NaN) / 1_000;
  return { ms, mib };
}

type Start = Awaited<ReturnType<typeof measure>>;

/** A column for each API. */
function byApi(read: (start: Start, api: TurnApi, name: string) => number) {
  return Object.fromEntries(
    apis.map((api) => [api.name, (start: Start, name: string) => read(start, api, name)]),
  );
}

const skipped: readonly string[] = process.env.SKIP?.match(/\S+/g) ?? [];
const skippable = ['undici', 'litellm', 'flyball', ...TURN_APIS.map(({ name }) => name)];
if (skipped.some((name) => !skippable.includes(name))) {
  console.error(`SKIP="${process.env.SKIP}" may name only: ${skippable.join(' ')}`);
  process.exit(2);
}
const isWanted = (name: string): boolean => !skipped.includes(name);
const apis = TURN_APIS.filter(({ name }) => isWanted(name));
const peers = installedPeers((['envoy', 'undici', 'litellm'] as const).filter(isWanted));
const sidecars = Object.entries(SIDECARS).filter(([name]) => isWanted(name));
const names = [...peers, ...sidecars.map(([name]) => name)];
const starts = await FreshStarts.measure(5, () => withProxies(peers, sidecars, measure));

starts.printTable('CPU ms/turn, and memory afterwards', names, {
  ...byApi(({ ms }, api, name) => ms(api, name)),
  MiB: ({ mib }, name) => mib.get(name) ?? Number.NaN,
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
  for (const base of peers)
    starts.printRatio(`turn_${api.name}_cpu_vs_${base}`, ({ ms }) => ms(api, ALL_RULES) / ms(api, base));
  starts.printRatio(`turn_${api.name}_6mb_vs_600kb`, ({ ms }) => ms(api, '6 MB') / ms(api, '600 KB'));
}
