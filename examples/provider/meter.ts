// The mock provider's own record of the requests it received and the responses it generated, independent of any proxy.

import { type Price, toCostPicos } from './prices.ts';
import type { Charge } from './reply.ts';

/** The record of a received call. */
export type Arrival = {
  /** A 1-based sequence number. */
  readonly number: number;
  /** The API key that was sent, or ANONYMOUS. It is recorded, so use only fake keys. */
  readonly account: string;
  /** The route, such as `/v1/messages` or `/tools/search`; `other` for paths that the provider does not know. */
  readonly path: string;
  /** Monotonic milliseconds since the provider started. */
  readonly atMs: number;
  /** The transit time, if the caller sent `x-sent-ms`. Both ends use the wall clock of the same machine. */
  readonly travelMs?: number;
};

/** Aggregates over a set of calls. `calls` includes both finished and open calls. */
export type Totals = {
  readonly calls: number;
  /** The number of responses whose headers were sent, by status. */
  readonly answersByStatus: Readonly<Record<string, number>>;
  /** The number of calls whose response was sent completely. */
  readonly completed: number;
  /** Calls that ended early, because the caller disconnected or a fault was injected. */
  readonly cut: number;
  /** Input tokens that were neither read from nor written to a cache. */
  readonly inputTokens: number;
  readonly cacheReadTokens: number;
  readonly cacheWriteTokens: number;
  /** Generated tokens, including those of interrupted responses. */
  readonly outputTokens: number;
  /** The total cost in micro-dollars, rounded up once after summing. Models without a price cost nothing. */
  readonly costMicros: number;
};

export type MeterReport = {
  readonly total: Totals;
  readonly accounts: Readonly<Record<string, Totals>>;
  readonly paths: Readonly<Record<string, Totals>>;
  readonly openCalls: number;
  /** The peak number of concurrent calls. */
  readonly peakOpenCalls: number;
  /** The newest arrivals, oldest first, at most MAX_ARRIVALS. */
  readonly arrivals: readonly Arrival[];
};

/** The view of the meter for tests and demos. */
export interface Meter {
  /** The current time on the clock that timestamps arrivals. */
  nowMs(): number;
  /** Returns the totals over all calls, optionally filtered by account and path. */
  total(filter?: { readonly account?: string; readonly path?: string }): Totals;
  report(): MeterReport;
  /** Clears all totals and arrivals. Calls that are in flight still count as open, but add to no other total. */
  reset(): void;
  /** Resolves when no call is open, so that a test can read final figures. */
  idle(): Promise<void>;
}

/** Records one call in the meter. The provider calls `end` exactly once, last. */
export interface OpenCall {
  readonly arrival: Arrival;
  /** Call when the response headers are sent. */
  answer(status: number): void;
  /** Adds processed input or generated output to the bill. */
  bill(charge: Charge): void;
  end(outcome: 'completed' | 'cut'): void;
}

export interface MeterBooks extends Meter {
  arrive(account: string, path: string, sent?: Pick<Arrival, 'travelMs'>): OpenCall;
}

export const ANONYMOUS = 'anonymous';
export const MAX_ARRIVALS = 10_000;

type MutableTotals = { -readonly [K in keyof Totals]: Totals[K] };
type Line = {
  readonly account: string;
  readonly path: string;
  readonly totals: Omit<MutableTotals, 'costMicros' | 'answersByStatus'> & {
    answersByStatus: Record<string, number>;
    costPicos: number;
  };
};

/** Creates a meter. `nowMs` must return monotonic time since the provider started. */
export function createMeter(prices: readonly Price[], nowMs: () => number): MeterBooks {
  const lines = new Map<string, Line>();
  const waiting = new Set<() => void>();
  let arrivals: Arrival[] = [];
  let calls = 0;
  let openCalls = 0;
  let peakOpenCalls = 0;

  const findLine = (account: string, path: string): Line => {
    const key = JSON.stringify([account, path]);
    const line = lines.get(key) ?? { account, path, totals: createSums() };
    lines.set(key, line);
    return line;
  };
  const leave = (): void => {
    openCalls -= 1;
    if (openCalls > 0) return;
    for (const resolve of waiting) resolve();
    waiting.clear();
  };
  const total: Meter['total'] = (filter = {}) =>
    sumLines(
      [...lines.values()].filter(
        (line) =>
          (filter.account === undefined || line.account === filter.account) &&
          (filter.path === undefined || line.path === filter.path),
      ),
    );

  return {
    nowMs,
    arrive: (account, path, sent) => {
      calls += 1;
      openCalls += 1;
      peakOpenCalls = Math.max(peakOpenCalls, openCalls);
      const arrival: Arrival = { number: calls, account, path, atMs: nowMs(), ...sent };
      arrivals.push(arrival);
      // Trim in batches, so that a long run does not shift the whole list at each call.
      if (arrivals.length >= 2 * MAX_ARRIVALS) arrivals = arrivals.slice(-MAX_ARRIVALS);
      return openCall(arrival, findLine(account, path), { prices, leave });
    },
    total,
    report: () => ({
      total: total(),
      accounts: groupTotals([...lines.values()], 'account'),
      paths: groupTotals([...lines.values()], 'path'),
      openCalls,
      peakOpenCalls,
      arrivals: arrivals.slice(-MAX_ARRIVALS),
    }),
    reset: () => {
      lines.clear();
      arrivals = [];
      peakOpenCalls = openCalls;
    },
    idle: () => (openCalls === 0 ? Promise.resolve() : new Promise((resolve) => waiting.add(resolve))),
  };
}

function openCall(
  arrival: Arrival,
  line: Line,
  books: { readonly prices: readonly Price[]; readonly leave: () => void },
): OpenCall {
  const { totals } = line;
  totals.calls += 1;
  return {
    arrival,
    answer: (status) => {
      totals.answersByStatus[status] = (totals.answersByStatus[status] ?? 0) + 1;
    },
    bill: ({ model, tokens }) => {
      totals.inputTokens += tokens.input;
      totals.cacheReadTokens += tokens.cacheRead;
      totals.cacheWriteTokens += tokens.cacheWrite;
      totals.outputTokens += tokens.output;
      totals.costPicos += toCostPicos(books.prices, model, tokens);
    },
    end: (outcome) => {
      totals[outcome] += 1;
      books.leave();
    },
  };
}

function createSums(): Line['totals'] {
  return {
    calls: 0,
    answersByStatus: {},
    completed: 0,
    cut: 0,
    inputTokens: 0,
    cacheReadTokens: 0,
    cacheWriteTokens: 0,
    outputTokens: 0,
    costPicos: 0,
  };
}

function sumLines(lines: Iterable<Line>): Totals {
  const sums = createSums();
  for (const { totals } of lines) {
    sums.calls += totals.calls;
    sums.completed += totals.completed;
    sums.cut += totals.cut;
    sums.inputTokens += totals.inputTokens;
    sums.cacheReadTokens += totals.cacheReadTokens;
    sums.cacheWriteTokens += totals.cacheWriteTokens;
    sums.outputTokens += totals.outputTokens;
    sums.costPicos += totals.costPicos;
    for (const [status, count] of Object.entries(totals.answersByStatus)) {
      sums.answersByStatus[status] = (sums.answersByStatus[status] ?? 0) + count;
    }
  }
  const { costPicos, ...totals } = sums;
  return { ...totals, costMicros: Math.ceil(costPicos / 1_000_000) };
}

function groupTotals(lines: readonly Line[], by: 'account' | 'path'): Readonly<Record<string, Totals>> {
  const names = new Set(lines.map((line) => line[by]));
  return Object.fromEntries(
    [...names].map((name) => [name, sumLines(lines.filter((line) => line[by] === name))]),
  );
}
