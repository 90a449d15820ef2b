// Reduces one day of the usage history to the few numbers per model or tool that growth detection needs.

import { type CallKind, UNKNOWN } from '../call/call.ts';
import { OTHERS } from './hour-sum.ts';
import type { HistoryRow } from './usage-history.ts';

/** The grouping of the rows that `toDailyUsage` takes. */
export const DAILY_GROUPS = ['namespace', 'upstream', 'model', 'tool', 'agent', 'user'] as const;

/** A model, a tool, or the other requests to an upstream, as used by one namespace. */
export type UsageTarget = {
  readonly namespace: string;
  readonly upstream: string;
  readonly kind: CallKind;
  readonly name: string;
};

export type TargetUsage = {
  readonly target: UsageTarget;
  readonly spendMicros: number;
  readonly calls: number;
  /** The calls without those of the HEAVY_CALLERS heaviest callers, who would hide growth among the others. */
  readonly crowdCalls: number;
};

/** The usage of one day, by a key that identifies the target. */
export type DailyUsage = ReadonlyMap<string, TargetUsage>;

export const HEAVY_CALLERS = 4;

/** Only the targets with the most calls are kept, because clients choose the names. */
export const MAX_TARGETS = 2_000;

/** Sums the rows of one day. A caller is a user, or an agent that names none. */
export function toDailyUsage(rows: readonly HistoryRow[]): DailyUsage {
  const usage: [string, TargetUsage][] = [];
  for (const [key, group] of Map.groupBy(rows, (row) => Object.values(targetOf(row)).join('\n'))) {
    const target = group[0] && targetOf(group[0]);
    if (target !== undefined && target.name !== OTHERS) usage.push([key, sumRows(target, group)]);
  }
  return new Map(usage.sort(([, a], [, b]) => b.calls - a.calls).slice(0, MAX_TARGETS));
}

function targetOf({
  namespace = '',
  upstream = '',
  model = UNKNOWN,
  tool = UNKNOWN,
}: HistoryRow): UsageTarget {
  // A tool call in a model's response also has that model's name.
  if (tool !== UNKNOWN) return { namespace, upstream, kind: 'Tool', name: tool };
  return { namespace, upstream, kind: model === UNKNOWN ? 'HTTP' : 'LLM', name: model };
}

function sumRows(target: UsageTarget, rows: readonly HistoryRow[]): TargetUsage {
  const byCaller = new Map<string | undefined, number>();
  let [calls, spendMicros] = [0, 0];
  for (const row of rows) {
    const caller = row.user === UNKNOWN ? row.agent : row.user;
    byCaller.set(caller, (byCaller.get(caller) ?? 0) + row.calls + row.askedTools);
    calls += row.calls + row.askedTools;
    spendMicros += row.spendMicros;
  }
  // A merged row stands for many callers.
  byCaller.delete(OTHERS);
  const heaviest = [...byCaller.values()].sort((a, b) => b - a).slice(0, HEAVY_CALLERS);
  return { target, spendMicros, calls, crowdCalls: heaviest.reduce((rest, each) => rest - each, calls) };
}
