// Creates budget notices, one per key. The notice reports either that the key is exhausted, or the highest `warnAt`
// threshold that it has reached.

import { USUAL_SHARE } from '../approvals/budget-question.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { toKeyFlags } from '../budgets/budget-search.ts';
import { toTimestamp } from '../common/timestamp.ts';
import { withCommas } from '../common/with-commas.ts';
import { policyLabel } from '../denial/denial.ts';
import { describeAllowance, describeAmount } from '../page/amount-words.ts';
import { type LimitRule, policyOf, ruleLabel } from '../policy/plan.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import { type KeyStatus, toKeyByPart } from '../view/limit-status.ts';
import type { LimitsSource } from '../view/limit-view.ts';
import { spentPercentOf, USED_UP, walkBudgets } from './budget-keys.ts';
import type { Notice, ToCommand } from './notice.ts';
import { MAX_SINGLE, stepOf, toExamples } from './storm.ts';

export type BudgetContext = {
  /** Distinguishes these budgets from budgets with the same name in other processes. */
  readonly keeper: string;
  readonly wallMs: number;
  readonly toCommand: ToCommand;
};

/** The keys that have reached one threshold: how many there are, and the first few of them. */
type Level = {
  readonly rule: LimitRule;
  readonly percent: number;
  count: number;
  readonly first: KeyStatus[];
};

/**
 * Reads every key of every budget, yielding between steps as `walkBudgets` does. Returns the notices and the number of
 * keys.
 */
export function* toBudgetNotices(
  source: LimitsSource,
  context: BudgetContext,
): Generator<undefined, { readonly notices: Notice[]; readonly keys: number }> {
  const read: Level[][] = [];
  const keys = yield* walkBudgets(source, (rule) => {
    const percents = [...new Set([...rule.warnAt, USED_UP])].reverse();
    const createLevels = (): Level[] => {
      const levels = percents.map((percent): Level => ({ rule, percent, count: 0, first: [] }));
      read.push(levels);
      return levels;
    };
    // Count each namespace of a cluster-wide budget separately, so that a summary does not keep a team from being told.
    const byNamespace = new Map<string | undefined, Level[]>();
    return (entry) =>
      countAt(byNamespace.getOrInsertComputed(namespaceOf(entry), createLevels), entry, context.wallMs);
  });
  return { notices: read.flatMap((levels) => toNotices(levels, context)), keys };
}

/** If more than MAX_SINGLE keys of a namespace have reached a threshold, they share one summary notice. */
function toNotices(levels: readonly Level[], context: BudgetContext): Notice[] {
  // Include keys at higher levels. Otherwise keys that reach this level later would trigger a new flood of individual
  // notices.
  let reached = 0;
  return levels.flatMap((level) => {
    reached += level.count;
    const [first] = level.first;
    if (first === undefined) return [];
    if (reached > MAX_SINGLE) return [toSummary(first, { ...level, count: reached }, context)];
    return level.first.map((entry) => toNotice(entry, level.percent, context));
  });
}

/** `levels` must be sorted highest first. */
function countAt(levels: readonly Level[], entry: KeyStatus, wallMs: number): void {
  // The period is over, and the budget is about to reset.
  if (untilOf(entry) <= wallMs) return;
  const level = levels.find(({ percent }) => spentPercentOf(entry) >= percent);
  if (level === undefined) return;
  level.count += 1;
  if (level.first.length < MAX_SINGLE) level.first.push(entry);
}

function toNotice(entry: KeyStatus, percent: number, context: BudgetContext): Notice {
  const { rule, remaining, extra = 0 } = entry.status;
  const whole = rule.shape.capacity + extra;
  const common = toCommon(entry, percent, context);
  const { verifiedUser } = entry;
  const used = `${describeAmount(rule.unit, whole - remaining)} of ${toAllowance(rule, whole)}`;
  const whose = rule.per.length === 0 ? '' : ` for ${nameOf(entry)}`;
  const usedUp = remaining > whole / 10 ? 'has too little left for the next call' : 'is exhausted';
  const state = percent === USED_UP ? usedUp : `has reached ${percent} %`;
  const key = toKeyByPart(rule, entry.key);
  const namespace = namespaceOf(entry);
  const isShared = key.agent === undefined && key.pod === undefined && !entry.isOverflow;
  return {
    ...common,
    ...(isShared && { spending: { rule, key: { ...key, ...(namespace !== undefined && { namespace }) } } }),
    labels: {
      ...common.labels,
      ...key,
      ...(verifiedUser && { verified_user: verifiedUser }),
    },
    // If a key receives a top-up and spends that too, it gets a new notice.
    occasion: `${common.occasion} ${whole}`,
    cause: `The budget ${ruleLabel(rule)}${whose} ${state}: ${used}.`,
  };
}

function toSummary(first: KeyStatus, level: Level, context: BudgetContext): Notice {
  const { rule } = level;
  const common = toCommon(first, level.percent, context);
  const state = level.percent === USED_UP ? 'exhausted' : `reached ${level.percent} % of`;
  const unless = rule.overrides === undefined ? '' : ', unless overridden';
  const budget = `${ruleLabel(rule)} (limit for each: ${toAllowance(rule, rule.shape.capacity)}${unless})`;
  const who = rule.per.length === 1 ? `${rule.per[0]}s` : 'keys';
  return {
    ...common,
    isSummary: true,
    occasion: `${common.occasion} ${rule.shape.capacity} ${stepOf(level.count)}`,
    cause: `${withCommas(String(level.count))} ${who} have ${state} the budget ${budget}: ${toExamples(level.first.map(nameOf), level.count)}.`,
  };
}

function toCommon(
  entry: KeyStatus,
  percent: number,
  { keeper, toCommand }: BudgetContext,
): Omit<Notice, 'cause'> {
  const { rule } = entry.status;
  const [namespace, untilMs] = [namespaceOf(entry), untilOf(entry)];
  const isUsedUp = percent === USED_UP;
  const consequence = rule.needsApproval ? 'wait for approval' : 'are denied';
  const end = Number.isFinite(untilMs)
    ? `at ${toTimestamp(untilMs)}, or ${isUsedUp ? 'immediately ' : ''}`
    : '';
  return {
    kind: isUsedUp ? 'FlyballBudgetUsedUp' : 'FlyballBudgetWarning',
    labels: {
      ...(namespace !== undefined && { namespace }),
      policy: policyLabel(policyOf(rule)),
      limit: rule.limit,
      ...(!isUsedUp && { band: String(percent) }),
    },
    occasion: `${keeper} ${rule.id} ${untilMs}`,
    wayOut: `${isUsedUp ? 'Calls' : 'Once the budget is exhausted, calls'} ${consequence}. They are allowed again ${end}${toRemedy(entry, toCommand)}.`,
    untilMs,
    group: rule.id,
  };
}

/** Completes the sentence "They are allowed again", with a command that tops up this key. */
function toRemedy({ key, verifiedUser, status: { rule } }: KeyStatus, toCommand: ToCommand): string {
  const { name } = partsOfRule(rule.id);
  const amount = toAmountOf(rule.unit, Math.ceil(rule.shape.capacity * USUAL_SHARE));
  const flags = toKeyFlags({ ...(verifiedUser && { user: verifiedUser }), ...toKeyByPart(rule, key) });
  // `budget add` accepts only whole seconds of compute time.
  const words = `budget add ${name} ${typeof amount === 'number' ? Math.ceil(amount) : amount}${flags}`;
  const command = rule.spansClusters
    ? `\`flyball ${words} --control URL\` at the hub`
    : `\`${toCommand(words)}\``;
  return `if you top up the budget, for example with ${command}`;
}

/** The namespace whose usage this key counts; undefined if it may span several. */
function namespaceOf({ key, isOverflow, status: { rule } }: KeyStatus): string | undefined {
  return rule.namespace ?? (isOverflow ? undefined : key[rule.per.indexOf('tenant')]);
}

function untilOf({ budget }: KeyStatus): number {
  return budget?.endMs ?? Number.POSITIVE_INFINITY;
}

function toAllowance({ unit, shape }: LimitRule, quota: number): string {
  return describeAllowance({ unit, quota, windowSeconds: 0, period: shape.calendar?.period ?? 'Total' });
}

/** Formats a key, such as `agent coder, user ann`. */
function nameOf({ key, status }: KeyStatus): string {
  return status.rule.per.map((part, at) => `${part} ${key[at]}`).join(', ');
}
