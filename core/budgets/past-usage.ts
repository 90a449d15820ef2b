// What a budget would have counted in its current period, according to the usage history.
//
// The result is a lower bound. The history has less detail than a call, so a row counts only if the budget would have
// counted every call that the row may stand for. Nobody is charged for what somebody else may have spent.

import {
  CALL_KINDS,
  type Call,
  type CallKind,
  type CustomPart,
  type KeyPart,
  UNKNOWN,
} from '../call/call.ts';
import { isFixedPart } from '../call/custom-parts.ts';
import { UNIT_INDEX, WITH_CACHE_READS } from '../call/unit.ts';
import { matches } from '../chain/chain-cache.ts';
import { periodAt } from '../common/calendar.ts';
import { DAY_MS } from '../common/time-units.ts';
import { columnOf, valueIn } from '../history/custom-columns.ts';
import { DIMENSIONS, type Dimension, OTHERS, type UsageAmounts } from '../history/hour-sum.ts';
import type { HistoryQuery, HistoryRow } from '../history/usage-history.ts';
import { keyOf } from '../key/key.ts';
import { countsAgentTools } from '../policy/agent-tools.ts';
import type { LimitRule } from '../policy/plan.ts';
import { isActionEntry } from '../policy/tool-list.ts';

/** The usage of one combination of `per` values, in the steps of the rule's unit. */
export type PastUsage = { readonly values: readonly string[]; readonly used: number };

/** Reads the amount that a rule counts, by `LimitRule.unitIndex`. */
const AMOUNT_READERS = new Map<number, (row: UsageAmounts) => number>([
  [UNIT_INDEX.USD, (row) => row.spendMicros],
  [UNIT_INDEX.Requests, (row) => row.calls],
  [UNIT_INDEX.OutputTokens, (row) => row.outputTokens],
  [UNIT_INDEX.InputTokens, uncachedInputOf],
  [UNIT_INDEX.TotalTokens, (row) => uncachedInputOf(row) + row.outputTokens],
  [WITH_CACHE_READS.InputTokens, (row) => row.inputTokens],
  [WITH_CACHE_READS.TotalTokens, (row) => row.inputTokens + row.outputTokens],
]);

function uncachedInputOf({ inputTokens, cacheReadTokens, cacheUnknownTokens }: UsageAmounts): number {
  return inputTokens - cacheReadTokens - cacheUnknownTokens;
}

/**
 * Returns the query for the rule's period at `wallMs`. It is undefined if the rule is not a budget in dollars, tokens
 * or requests, or if the rule depends on something that the history does not record. If the period begins within a UTC
 * hour, the query omits that hour.
 */
export function toPastQuery(rule: LimitRule, wallMs: number): HistoryQuery | undefined {
  const { calendar } = rule.shape;
  if (calendar === undefined || !AMOUNT_READERS.has(rule.unitIndex) || !isRecorded(rule)) return undefined;
  const { startMs, endMs } = periodAt(calendar, wallMs);
  const fromMs = Math.max(0, startMs);
  const read = new Set(partsOf(rule).map(dimensionOf));
  if (rule.match.kinds !== undefined) read.add('model').add('tool');
  if (countsAgentTools(rule, rule.agentTools)) read.add('tool');
  const by = DIMENSIONS.filter((name) => read.has(name));
  return {
    fromMs,
    toMs: Math.min(endMs, Number.MAX_SAFE_INTEGER),
    by: sharedNoonOf(fromMs) === undefined ? by : [...by, 'hourMs'],
  };
}

/** Whether the history records everything that decides which calls the rule counts, and since when. */
function isRecorded({ per, match, idleMs, listsUsers, isDelegated }: LimitRule): boolean {
  if (idleMs !== undefined || listsUsers || isDelegated) return false;
  return !per.includes('pod') && match.when === undefined && !match.tools?.every(isActionEntry);
}

/**
 * Sums the rows that `toPastQuery` selected. Returns one entry for each combination of `per` values that has usage.
 * The history does not record whether those values were verified.
 */
export function toPastUsage(rule: LimitRule, rows: readonly HistoryRow[]): PastUsage[] {
  const parts = partsOf(rule);
  const byName = withoutActions(rule);
  const sums = new Map<string, { values: readonly string[]; used: number }>();
  for (const row of rows) {
    if (!isInPeriod(rule, row) || !parts.every((part) => hasValue(row, part))) continue;
    const call = toCall(row, parts);
    const used = countedOf(byName, call, row);
    if (used <= 0) continue;
    const { values } = keyOf(rule, call);
    sums.getOrInsert(values.join('\n'), { values, used: 0 }).used += used;
  }
  return [...sums.values()];
}

/** The parts whose values the rule compares or uses in its keys. */
function partsOf({ per, match }: LimitRule): KeyPart[] {
  const parts = [...per, ...(Object.keys(match.keys ?? {}) as CustomPart[])]; // `Object.keys` returns plain strings.
  if (match.agents !== undefined) parts.push('agent');
  if (match.tools !== undefined) parts.push('tool');
  if (match.models !== undefined) parts.push('model');
  if (match.upstreams !== undefined) parts.push('upstream');
  return parts;
}

function dimensionOf(part: KeyPart): Dimension | undefined {
  if (!isFixedPart(part)) return columnOf(part);
  if (part === 'pod') return undefined;
  return part === 'tenant' ? 'namespace' : part;
}

function recordedValueOf(row: HistoryRow, part: KeyPart): string {
  const dimension = dimensionOf(part);
  const text = (dimension && row[dimension]) ?? UNKNOWN;
  return isFixedPart(part) ? text : valueIn(text, part);
}

function hasValue(row: HistoryRow, part: KeyPart): boolean {
  const value = recordedValueOf(row, part);
  if (value === OTHERS) return false;
  if (isFixedPart(part)) return true;
  // A custom part is recorded only while a policy names it, so a call without a recorded value may have had one.
  if (value === UNKNOWN) return false;
  // A list is recorded with commas between its members, but a single member may contain commas too.
  return !(part.startsWith('claim:') && value.includes(','));
}

/** Without the arguments of a call, `matches` assumes every action that its tool can perform. */
function withoutActions(rule: LimitRule): LimitRule {
  const tools = rule.match.tools?.filter((entry) => !isActionEntry(entry));
  return tools === undefined ? rule : { ...rule, match: { ...rule.match, tools } };
}

/**
 * When the hours of a UTC day are merged, they are stored at noon. Returns that noon if it is in the period that begins
 * at `startMs`, although its day began earlier.
 */
function sharedNoonOf(startMs: number): number | undefined {
  const intoDayMs = startMs % DAY_MS;
  return intoDayMs > 0 && intoDayMs <= DAY_MS / 2 ? startMs - intoDayMs + DAY_MS / 2 : undefined;
}

function isInPeriod({ shape: { calendar } }: LimitRule, { hourMs, firstMs }: HistoryRow): boolean {
  if (calendar === undefined || hourMs === undefined) return true;
  const { startMs } = periodAt(calendar, hourMs);
  return hourMs !== sharedNoonOf(startMs) || firstMs >= startMs;
}

function countedOf(rule: LimitRule, call: Call, row: HistoryRow): number {
  const isMatched = possibleKindsOf(call).every((kind) => matches(rule, { ...call, kind }));
  const amount = isMatched ? (AMOUNT_READERS.get(rule.unitIndex)?.(row) ?? 0) : 0;
  if (rule.unit !== 'Requests') return amount;
  // Any tool call in a response may have been a wrapper, which only a rule that names the tool counts.
  const isAsked = matches(rule, { ...call, kind: 'Tool', isFromModel: true, isWrapper: true });
  return amount + (isAsked ? row.askedTools : 0);
}

/** The history has no kinds. Only a model call has a model and no tool, and only a tool call has just a tool. */
function possibleKindsOf({ model, tool }: Call): readonly CallKind[] {
  if (model === UNKNOWN) return isName(tool) ? ['Tool', 'HTTP'] : CALL_KINDS;
  return isName(model) && !isName(tool) ? ['LLM'] : CALL_KINDS;
}

function isName(value: string): boolean {
  return value !== UNKNOWN && value !== OTHERS;
}

/** A call with the row's names. Its kind is arbitrary. */
function toCall(row: HistoryRow, parts: readonly KeyPart[]): Call {
  const { namespace = UNKNOWN, agent = UNKNOWN, user = UNKNOWN, session = UNKNOWN } = row;
  const { tool = UNKNOWN, model = UNKNOWN, upstream = UNKNOWN } = row;
  const custom = parts.filter((part) => !isFixedPart(part));
  return {
    kind: 'HTTP',
    tenant: namespace,
    agent,
    agentListed: false,
    user,
    userVerified: false,
    session,
    tool,
    toolNames: isName(tool) ? [tool] : [],
    model,
    upstream,
    pod: UNKNOWN,
    keys: Object.fromEntries(custom.map((part) => [part, recordedValueOf(row, part)])),
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  };
}
