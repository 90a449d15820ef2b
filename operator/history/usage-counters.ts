// Running totals of the usage history, for Prometheus. They are a pure function of the sequence of journal entries.
// So all replicas compute the same values, whenever the journal is compacted, and a counter never decreases.

import { HOUR_MS } from '../../core/common/time-units.ts';
import type { HourSum } from '../../core/history/hour-sum.ts';
import { inSteps } from '../../lib/runtime/in-steps.ts';
import { OTHER } from '../../lib/runtime/metric-definition.ts';
import type { USAGE_METRICS } from '../metrics.ts';
import type { Reading } from '../store/store.ts';
import { COUNTERS_KEY, entryOf } from './history-layout.ts';
import type { OpenEntry } from './journal.ts';
import { unpack } from './packed.ts';

/** The names of a series. In this order, `namespace`, `names` and `kind` are the values of its metric's labels. */
type SeriesId = {
  readonly metric: keyof typeof USAGE_METRICS;
  readonly namespace: string;
  readonly names: readonly string[];
  /** The value of the label that has a fixed list, or '' if the metric has none. */
  readonly kind: string;
};

/** One series, as it is stored. The times are those of its first and its last journal entry. */
export type UsageCounter = SeriesId & { readonly sinceMs: number; lastMs: number; value: number };

/**
 * The limits on the series of each metric. Above `perNamespace` or `named`, a new series keeps only its namespace. Above
 * `total`, it loses that too. A series counts once for every `nameBytes` of its names, so that the counters and the
 * marks always fit in one write. A series without usage for `idleMs` is removed.
 */
export const COUNTER_LIMITS = {
  perNamespace: 1_000,
  named: 2_000,
  total: 2_500,
  nameBytes: 64,
  idleMs: 2 * HOUR_MS,
};

/** Rows to process before yielding. */
const STEP_ROWS = 100;

/** Returns the stored counters plus these journal entries. `open` is the read of OPEN_PREFIX that has the entries. */
export async function readCounters(open: Reading, entries: readonly OpenEntry[]): Promise<UsageCounter[]> {
  const stored = await unpack<UsageCounter[]>(entryOf(open, COUNTERS_KEY)?.value);
  return inSteps(new CounterTable(stored ?? []).addInSteps(entries));
}

class CounterTable {
  readonly #counters = new Map<string, UsageCounter>();
  /** The number of series of each metric, and of each metric and namespace. */
  readonly #sizes = new Map<string, number>();

  constructor(stored: readonly UsageCounter[]) {
    for (const counter of stored) this.#insert(counter);
  }

  *addInSteps(entries: readonly OpenEntry[]): Generator<undefined, UsageCounter[]> {
    for (const { atMs, allSums } of entries) {
      this.#removeIdle(atMs);
      for (const [row, sum] of allSums.entries()) {
        if (row % STEP_ROWS === 0) yield;
        for (const [id, amount] of amountsOf(sum)) this.#add(id, amount, atMs);
      }
    }
    return [...this.#counters.values()];
  }

  #add(wanted: SeriesId, amount: number, atMs: number): void {
    if (amount <= 0) return;
    const id = this.#fit(wanted);
    const counter =
      this.#counters.get(keyOf(id)) ?? this.#insert({ ...id, sinceMs: atMs, lastMs: atMs, value: 0 });
    counter.value += amount;
    counter.lastMs = atMs;
  }

  /** Returns the series itself if it exists or there is room for it, and otherwise its overflow series. */
  #fit(id: SeriesId): SeriesId {
    if (this.#counters.has(keyOf(id))) return id;
    const [all = 0, own = 0] = scopesOf(id).map((scope) => this.#sizes.get(scope));
    if (all < COUNTER_LIMITS.named && own < COUNTER_LIMITS.perNamespace) return id;
    const shared = { ...id, names: id.names.map(() => OTHER) };
    return all < COUNTER_LIMITS.total || this.#counters.has(keyOf(shared))
      ? shared
      : { ...shared, namespace: OTHER };
  }

  #insert(counter: UsageCounter): UsageCounter {
    this.#counters.set(keyOf(counter), counter);
    this.#resize(counter, 1);
    return counter;
  }

  #removeIdle(atMs: number): void {
    for (const [key, counter] of this.#counters) {
      if (atMs - counter.lastMs <= COUNTER_LIMITS.idleMs) continue;
      this.#counters.delete(key);
      this.#resize(counter, -1);
    }
  }

  #resize(id: SeriesId, sign: 1 | -1): void {
    const size = Math.ceil(Buffer.byteLength(id.namespace + id.names.join('')) / COUNTER_LIMITS.nameBytes);
    for (const scope of scopesOf(id)) this.#sizes.set(scope, (this.#sizes.get(scope) ?? 0) + sign * size);
  }
}

function amountsOf(sum: HourSum): (readonly [SeriesId, number])[] {
  const { namespace, agent, upstream, model } = sum;
  const spend: SeriesId = { metric: 'spend', namespace, names: [agent, upstream, model], kind: '' };
  const tokens = (kind: string): SeriesId => ({ ...spend, metric: 'tokens', kind });
  const decisions = (kind: string): SeriesId => ({ metric: 'decisions', namespace, names: [], kind });
  return [
    [spend, sum.spendMicros],
    [tokens('input'), sum.inputTokens - sum.cacheReadTokens - sum.cacheWriteTokens],
    [tokens('cache_read'), sum.cacheReadTokens],
    [tokens('cache_write'), sum.cacheWriteTokens],
    [tokens('output'), sum.outputTokens],
    [decisions('allow'), Math.max(0, sum.calls - sum.held) + sum.askedTools],
    [decisions('hold'), sum.held],
    [decisions('deny'), sum.denied],
  ];
}

function scopesOf({ metric, namespace }: SeriesId): string[] {
  return [metric, `${metric}\n${namespace}`];
}

/** Names cannot contain control characters, so the separator is unambiguous. */
function keyOf({ metric, namespace, names, kind }: SeriesId): string {
  return `${metric}\n${namespace}\n${names.join('\n')}\n${kind}`;
}
