// Records the distribution of usage for each kind of key, unit and window length. Only windows in which a key was
// active count. Memory usage is independent of the number of calls. Agents are tracked separately because limits must
// suit the busiest agent. If it were pooled with many small agents, its usage would fall above the percentile and be
// missed.

import { CALL_KINDS, type CallKind, UNREADABLE_MODEL } from '../call/call.ts';
import { type CostVector, createCostVector, UNIT_INDEX, type Unit, VECTOR_LENGTH } from '../call/unit.ts';
import { QuantileSketch, type SketchShape } from '../estimate/quantile-sketch.ts';
import type { JoinedCall } from './call-join.ts';
import {
  agentKeyOf,
  hasKey,
  KEY_KINDS,
  type KeyKind,
  keyOf,
  type ObservedCall,
  type ObservedUsage,
} from './observed-call.ts';

/** The window lengths, in milliseconds. The first is for bursts. */
export const WINDOWS_MS = [10_000, 60_000, 3_600_000, 86_400_000] as const;
export type WindowMs = (typeof WINDOWS_MS)[number];

/** The only window in which the usage of sessions is summed. */
export const SESSION_WINDOW_MS: WindowMs = 86_400_000;

/** The distribution of per-key usage for one agent, over the windows in which the key was active. */
export type UsageDistribution = {
  readonly agent: string;
  readonly windows: number;
  /** Distinct keys, counted up to 100. */
  readonly keys: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
};

/** An agent, and the fraction of its calls that name no session. `agent` is undefined for the agents that share a profile. */
export type AgentSessions = { readonly agent: string | undefined; readonly unnamedShare: number };

export type ProfileCounts = {
  readonly calls: number;
  /** Calls whose usage is not in the log. */
  readonly unsettled: number;
  /** Calls that used tokens, have no cost and are not free. A USD limit would deny them, because their model has no price. */
  readonly unpriced: number;
  /** Calls whose price was a guess. */
  readonly guessed: number;
  /** Calls to paid routes that Flyball does not parse. A token or dollar limit would deny them. */
  readonly unreadable: number;
  /** Like `unreadable`, at a server that bills nothing. Only a token limit would deny them. */
  readonly freeUnreadable: number;
  /** How often a call was omitted from a window that had too many keys. */
  readonly keysLeftOut: number;
};

/**
 * The sketch for amounts: from 1 to 1e15, in steps of 4.4 %. It effectively never decays, because its memory is far
 * longer than any log.
 */
const SHAPE: SketchShape = { lowest: 1, octaves: 50, bucketsPerOctave: 16, memory: 1e12 };

/** Maximum number of agents that are kept separate; later ones share a profile. */
const MAX_AGENTS = 32;
const OTHERS = '(other agents)';
const MAX_KEYS_PER_WINDOW = 10_000;
const MAX_KEYS_COUNTED = 100;
const SESSION_SERIES = seriesOf('session', SESSION_WINDOW_MS);

class Distribution {
  readonly #sketch = new QuantileSketch(SHAPE);
  readonly keys = new Set<string>();
  windows = 0;
  max = 0;

  add(key: string, amount: number): void {
    this.#sketch.add(amount, 1);
    this.windows += 1;
    this.max = Math.max(this.max, amount);
    if (this.keys.size < MAX_KEYS_COUNTED) this.keys.add(key);
  }

  quantile(share: number): number {
    return Math.min(this.max, this.#sketch.quantile(share));
  }

  seen(agent: string): UsageDistribution {
    const { windows, keys, max } = this;
    return { agent, windows, keys: keys.size, p50: this.quantile(0.5), p99: this.quantile(0.99), max };
  }
}

/** The profile of one tenant. */
export class UsageProfile {
  /** Each agent's distributions, by `seriesOf` and then by the index of their unit. */
  readonly #agents = new Map<string, Map<string, (Distribution | undefined)[]>>();
  readonly #kinds: readonly { readonly kind: KeyKind; readonly windows: readonly WindowSums[] }[];
  readonly #sessions = new WindowSums(SESSION_WINDOW_MS, MAX_KEYS_PER_WINDOW, (use) => {
    this.#addWindow(SESSION_SERIES, use);
    this.#sessionLengths.add(use.key, use.lastMs - use.firstMs);
  });
  readonly #sessionLengths = new Distribution();
  readonly #agentCalls = new Map<string, { agent: string | undefined; calls: number; unnamed: number }>();
  readonly #largest = createCostVector();
  readonly #callKinds = new Set<CallKind>();
  readonly #counts = {
    calls: 0,
    unsettled: 0,
    unpriced: 0,
    guessed: 0,
    unreadable: 0,
    freeUnreadable: 0,
    keysLeftOut: 0,
  };

  constructor() {
    this.#kinds = KEY_KINDS.map((kind) => ({
      kind,
      windows: WINDOWS_MS.map((windowMs) => {
        const series = seriesOf(kind, windowMs);
        return new WindowSums(windowMs, MAX_KEYS_PER_WINDOW, (use) => this.#addWindow(series, use));
      }),
    }));
  }

  /** The total number of calls, and the number of calls with incomplete data. */
  get counts(): ProfileCounts {
    return this.#counts;
  }

  /** The 99th percentile of the time between a session's first and last call of a day. */
  get sessionMs(): number {
    return this.#sessionLengths.quantile(0.99);
  }

  get agentSessions(): AgentSessions[] {
    return Array.from(this.#agentCalls.values(), ({ agent, calls, unnamed }) => ({
      agent,
      unnamedShare: unnamed / calls,
    }));
  }

  /** Returns the observed call kinds that have a key of this `kind`. */
  kindsOf(kind: KeyKind): readonly CallKind[] {
    return CALL_KINDS.filter((each) => this.#callKinds.has(each) && hasKey(kind, { kind: each }));
  }

  /** Adds a call. Calls must come in time order. */
  add({ call, use, atOnce }: JoinedCall): void {
    const agentKey = agentKeyOf(call);
    const group = this.#agents.has(agentKey) || this.#agents.size < MAX_AGENTS ? agentKey : OTHERS;
    if (!this.#agents.has(group)) this.#agents.set(group, new Map());
    this.#countCall(call, use);
    const cost = toCost(use);
    for (let unit = 0; unit < VECTOR_LENGTH; unit++)
      this.#largest[unit] = Math.max(this.#largest[unit] ?? 0, cost[unit] ?? 0);
    this.#addToSession(group, call, cost);
    this.#kinds.forEach(({ kind, windows }, at) => {
      if (!hasKey(kind, call)) return;
      const key = keyOf(kind, call);
      cost[UNIT_INDEX.Concurrency] = atOnce[at] ?? 0;
      for (const sums of windows)
        if (!sums.add({ group, key }, call.atMs, cost)) this.#counts.keysLeftOut += 1;
    });
  }

  #addToSession(group: string, call: ObservedCall, cost: CostVector): void {
    const agent = group === OTHERS ? undefined : call.agent;
    const counts = this.#agentCalls.getOrInsertComputed(group, () => ({ agent, calls: 0, unnamed: 0 }));
    counts.calls += 1;
    if (call.session === undefined) counts.unnamed += 1;
    else if (!this.#sessions.add({ group, key: keyOf('session', call) }, call.atMs, cost))
      this.#counts.keysLeftOut += 1;
  }

  /** Closes the open windows after the last call. */
  finish(): void {
    this.#sessions.finish();
    for (const { windows } of this.#kinds) for (const sums of windows) sums.finish();
  }

  /** The highest usage of any single call. */
  largestCall(unit: Unit): number {
    return unit === 'ArgumentSum' ? 0 : (this.#largest[UNIT_INDEX[unit]] ?? 0);
  }

  /**
   * Returns the usage distribution of the agent with the highest p99. Returns undefined if no key of this kind used
   * this unit.
   */
  mostOf(kind: KeyKind, unit: Unit, windowMs: WindowMs): UsageDistribution | undefined {
    let most: UsageDistribution | undefined;
    for (const [agentKey, distribution] of this.#distributionsOf(kind, unit, windowMs)) {
      const seen = distribution.seen(agentKey.slice(agentKey.indexOf('\n') + 1));
      if (most === undefined || seen.p99 > most.p99) most = seen;
    }
    return most;
  }

  /** The largest quantile among all agents; 0 if no key of this kind used this unit. */
  quantileOf(kind: KeyKind, unit: Unit, windowMs: WindowMs, share: number): number {
    return Math.max(
      0,
      ...this.#distributionsOf(kind, unit, windowMs).map(([, each]) => each.quantile(share)),
    );
  }

  /** Whether some agent has several keys of this kind. If not, a limit per key would only repeat the agent's limit. */
  divides(kind: KeyKind): boolean {
    return this.#distributionsOf(kind, 'Requests', WINDOWS_MS[0]).some(([, { keys }]) => keys.size > 1);
  }

  /** The distribution of each agent that has one, with the agent's key. */
  #distributionsOf(kind: KeyKind, unit: Unit, windowMs: WindowMs): [string, Distribution][] {
    if (unit === 'ArgumentSum') return [];
    return [...this.#agents].flatMap(([agentKey, bySeries]) => {
      const distribution = bySeries.get(seriesOf(kind, windowMs))?.[UNIT_INDEX[unit]];
      return distribution === undefined ? [] : [[agentKey, distribution]];
    });
  }

  #countCall(call: ObservedCall, use: ObservedUsage | undefined): void {
    this.#counts.calls += 1;
    this.#callKinds.add(call.kind);
    if (use === undefined) this.#counts.unsettled += 1;
    else if (!use.isFree && use.costMicros === 0 && use.inputTokens + use.outputTokens > 0)
      this.#counts.unpriced += 1;
    if (use?.isPriceGuessed) this.#counts.guessed += 1;
    if (call.model === UNREADABLE_MODEL) this.#counts[use?.isFree ? 'freeUnreadable' : 'unreadable'] += 1;
  }

  #addWindow(series: string, { group, key, used }: WindowUsage): void {
    const byUnit = this.#agents.get(group)?.getOrInsert(series, []);
    if (byUnit === undefined) throw new Error('found a usage window for an agent that was never added');
    for (let unit = 0; unit < VECTOR_LENGTH; unit++) {
      const amount = used[unit] ?? 0;
      if (amount === 0) continue;
      const distribution = byUnit[unit] ?? new Distribution();
      byUnit[unit] = distribution;
      distribution.add(key, amount);
    }
  }
}

/** A call with unknown usage still counts as one request. */
function toCost(use: ObservedUsage | undefined): CostVector {
  const cost = createCostVector();
  cost[UNIT_INDEX.Requests] = 1;
  cost[UNIT_INDEX.InputTokens] = use?.inputTokens ?? 0;
  cost[UNIT_INDEX.OutputTokens] = use?.outputTokens ?? 0;
  cost[UNIT_INDEX.TotalTokens] = (use?.inputTokens ?? 0) + (use?.outputTokens ?? 0);
  cost[UNIT_INDEX.USD] = use?.costMicros ?? 0;
  return cost;
}

function seriesOf(kind: KeyKind, windowMs: WindowMs): string {
  return `${kind}/${windowMs}`;
}

/** One key's usage in one window: sums by unit, and the peak for Concurrency. */
export type WindowUsage = {
  readonly group: string;
  readonly key: string;
  readonly used: CostVector;
  readonly firstMs: number;
  lastMs: number;
};

// Sums each key's usage per time window. Only the current window is kept; a finished one is emitted.

/** Sums usage over fixed-length windows, which are aligned to the Unix epoch. */
export class WindowSums {
  readonly #windowMs: number;
  readonly #maxKeys: number;
  readonly #addWindow: (use: WindowUsage) => void;
  readonly #keys = new Map<string, WindowUsage>();
  #window = Number.NEGATIVE_INFINITY;

  /**
   * `take` is called with the usage of every key that was active in a window. A window tracks at most `maxKeys` keys,
   * and omits the rest.
   */
  constructor(windowMs: number, maxKeys: number, take: (use: WindowUsage) => void) {
    this.#windowMs = windowMs;
    this.#maxKeys = maxKeys;
    this.#addWindow = take;
  }

  /**
   * Adds a call's usage to its key. A call of an earlier window counts in the current one. False if the key is omitted.
   */
  add({ group, key }: Pick<WindowUsage, 'group' | 'key'>, atMs: number, cost: CostVector): boolean {
    const window = Math.floor(atMs / this.#windowMs);
    if (window > this.#window) {
      this.finish();
      this.#window = window;
    }
    let use = this.#keys.get(key);
    if (use === undefined) {
      if (this.#keys.size >= this.#maxKeys) return false;
      use = { group, key, used: createCostVector(), firstMs: atMs, lastMs: atMs };
      this.#keys.set(key, use);
    }
    use.lastMs = Math.max(use.lastMs, atMs);
    addTo(use.used, cost);
    return true;
  }

  /** Emits the current window. */
  finish(): void {
    for (const use of this.#keys.values()) this.#addWindow(use);
    this.#keys.clear();
  }
}

function addTo(used: CostVector, cost: CostVector): void {
  const { Concurrency } = UNIT_INDEX;
  const peak = Math.max(used[Concurrency] ?? 0, cost[Concurrency] ?? 0);
  for (let unit = 0; unit < used.length; unit++) used[unit] = (used[unit] ?? 0) + (cost[unit] ?? 0);
  used[Concurrency] = peak;
}
