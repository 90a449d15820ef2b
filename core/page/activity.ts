// The rows of the Activity view: actions by users, policies and runaway rules.

import type { Approval } from '../approvals/approval.ts';
import { toExtraAmount } from '../approvals/budget-question.ts';
import { describeScope } from '../approvals/remembered.ts';
import { toVisible } from '../approvals/shown-call.ts';
import { isDone } from '../budgets/budget-action.ts';
import { partsOfRule } from '../budgets/budget-name.ts';
import { namespaceOfBucket, valuesOfBucket } from '../budgets/budget-search.ts';
import { type BudgetTotal, describeKeys, describeReason, toEntries, toTotals } from '../budgets/incident.ts';
import type { HistoryRecord } from '../budgets/write-off.ts';
import { UNKNOWN } from '../call/call.ts';
import { shortenIds } from '../call/short-ids.ts';
import { policyName } from '../denial/denial.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import { isQuarantine, type StopAction } from '../stops/stop-action.ts';
import type { ActionRow } from './action-api.ts';
import { describeAmount } from './amount-words.ts';
import { type NamedAgent, namespaceOfStop } from './causes.ts';
import { describeRecipient } from './key-words.ts';
import type { ActionHistory, PolicyEdit } from './page-source.ts';
import { describeTarget, describeTime, fromAuthor } from './sentences.ts';
import { isTime, namespaceOfPolicy, sees, toTime, type ViewerContext } from './viewer-context.ts';

/** An action in the Activity view. Its text is built lazily, only if the row is shown. */
type ActionEntry = {
  readonly atMs: number;
  readonly namespace: string | undefined;
  /** A glob; undefined if the action is not about an agent. */
  readonly agent: string | undefined;
  /** The id of the top-up that the action made, if any. */
  readonly topUp?: string | undefined;
  toLine(): Omit<ActionRow, 'at'>;
};

type RowOptions = {
  readonly offset: number;
  readonly count: number;
  readonly agent?: NamedAgent;
  /** See `ShownLimits.runs`. */
  readonly runs?: Runs;
  /** Returns the token that reverts the top-up with this id, if the viewer can revert it. */
  toUndo?(id: string): string | undefined;
};

type Runs = ReadonlyMap<string | undefined, string>;
type Subject = Pick<ActionEntry, 'namespace' | 'agent'>;

/**
 * Returns the visible actions, newest first and starting at `offset`, and their total count. If `agent` is set, only
 * actions about that agent are included.
 */
export function toActionRows(
  history: ActionHistory,
  context: ViewerContext,
  { offset, count, agent, runs = new Map(), toUndo }: RowOptions,
): { readonly rows: ActionRow[]; readonly total: number } {
  const isAbout = (entry: Subject): boolean =>
    agent === undefined ||
    (entry.agent !== undefined &&
      (entry.namespace ?? agent.namespace) === agent.namespace &&
      matchesGlob(entry.agent, agent.name));
  const isShown = (entry: Subject): boolean => sees(context, entry.namespace) && isAbout(entry);
  const entries = [
    ...history.policies.map(toPolicyEntry),
    ...history.answers.map(toVerdictEntry),
    // Skip top-ups from approvals: the verdict's own row already shows them.
    ...toBudgetEntries(
      history.budgets.filter(({ act: action }) => !action.id.startsWith('approval-')),
      isShown,
      runs,
    ),
    ...history.stops.map((action) => toStopEntry(action, context)),
  ]
    // Validate timestamps. These actions are read from files, and on a single machine an agent can write to those
    // files.
    .filter(({ atMs }) => isTime(atMs))
    .filter(isShown)
    .reverse()
    .sort((a, b) => b.atMs - a.atMs);
  const rows = entries
    .slice(offset, offset + count)
    .map(({ atMs, toLine, topUp }) => ({ at: toTime(atMs), ...toLine(), undo: topUp && toUndo?.(topUp) }));
  return { rows, total: entries.length };
}

/** Returns the visible approvals that are remembered, newest first. */
export function findShownRemembered(approvals: readonly Approval[], context: ViewerContext): Approval[] {
  return approvals
    .filter(
      ({ remember, namespace, answeredMs }) => remember && sees(context, namespace) && isTime(answeredMs),
    )
    .sort((a, b) => b.answeredMs - a.answeredMs);
}

/** Formats a remembered approval. Unlike the row of its verdict, it names the addresses. */
export function toRememberedRow(approval: Approval): ActionRow {
  const { remember, addresses = [], agent, user, what, policy, by, answeredMs } = approval;
  const repeats = [`repeats of a call to ${what}`, ...addresses].join(', ');
  const allows =
    remember === 'always' ? describeScope(approval, remember) : `${repeats} in one session of ${agent}`;
  return {
    ...toAuthor(by),
    at: toTime(answeredMs),
    what: toVisible(`allowed ${allows}${user === UNKNOWN ? '' : `, for user ${shortenIds(user)}`}`),
    on: policyName(policy),
    reason: '',
  };
}

function toStopEntry(action: StopAction, context: ViewerContext): ActionEntry {
  const { atMs, target, kind, untilMs, reason, by } = action;
  const toLine = () => {
    const until = Number.isFinite(untilMs) ? ` until ${describeTime(untilMs, context)}` : '';
    const what = `${kind === 'stop' ? 'stopped' : 'resumed'} ${describeTarget(target)}${until}`;
    return kind === 'stop' && isQuarantine(action)
      ? { who: 'Flyball', way: 'policy', what, on: by.slice('the policy '.length), reason }
      : { ...toAuthor(by), what, on: '', reason };
  };
  return { atMs, namespace: namespaceOfStop(action), agent: target.agent, toLine };
}

function toVerdictEntry(approval: Approval): ActionEntry {
  const { answeredMs, namespace, agent, by, state, budget, policy, what, remember } = approval;
  const toLine = () => {
    const more =
      budget && (state === 'denied' ? 'more budget' : `${describeAmount(budget.unit, budget.amount)} more`);
    const [approved, denied] = remember
      ? ['approved and remembered', 'withdrew the approval of']
      : ['approved', 'denied'];
    return {
      ...toAuthor(by),
      on: budget ? partsOfRule(budget.rule).label : policyName(policy),
      reason: '',
      what: `${state === 'denied' ? denied : approved} ${more ?? `a call to ${what}`} for ${agent}`,
    };
  };
  return { atMs: answeredMs, namespace, agent, topUp: toExtraAmount(approval)?.id, toLine };
}

/** An incident or its refund gets one entry for each budget, with the sum of the keys that the viewer can see. */
function toBudgetEntries(
  records: readonly HistoryRecord[],
  isShown: (subject: Subject) => boolean,
  runs: Runs,
): ActionEntry[] {
  const shown = records.filter((record) => isDone(record.result) && isShown(subjectOf(record, runs)));
  return toEntries(shown).flatMap((entry) =>
    toTotals(entry).map((total) => ({
      atMs: total.first.act.atMs,
      ...subjectOf(total.first, runs),
      topUp: entry.length === 1 ? total.first.act.id : undefined,
      toLine: () => ({ ...toBudgetLine(total, runs), reason: describeReason(entry) }),
    })),
  );
}

function subjectOf({ act: { bucket } }: HistoryRecord, runs: Runs): Subject {
  const { agent, pod } = valuesOfBucket(bucket);
  return { namespace: namespaceOfBucket(bucket), agent: agent ?? runs.get(pod) };
}

function toBudgetLine({ first, keys, units }: BudgetTotal, runs: Runs): Omit<ActionRow, 'at' | 'reason'> {
  const { kind, by, bucket } = first.act;
  const { label, unit = 'Requests' } = partsOfRule(bucket.ruleId);
  const key = valuesOfBucket(bucket);
  const recipient = keys > 1 ? describeKeys(keys) : describeRecipient({ key, runOf: runs.get(key.pod) });
  const amount = describeAmount(unit, units);
  const what = {
    add: `${first.incident === undefined ? 'added' : 'refunded'} ${amount} to the budget for ${recipient}`,
    reset: `reset the budget for ${recipient}`,
    undo: `removed ${amount} from the budget for ${recipient}`,
    'write-off': `wrote off ${amount} from the budget for ${recipient}`,
  }[kind];
  return {
    ...(kind === 'write-off' ? { who: 'Flyball', way: 'control plane' } : toAuthor(by)),
    what,
    on: label,
  };
}

function toPolicyEntry({ atMs, by, policy, change, revision }: PolicyEdit): ActionEntry {
  const line = {
    who: by || 'Unknown user',
    what: `${change} a policy (revision ${revision})`,
    on: policyName(policy),
  };
  const toLine = () => ({ ...line, reason: '', way: 'policy' });
  return { atMs, namespace: namespaceOfPolicy(policy), agent: undefined, toLine };
}

function toAuthor(by: string): Pick<ActionRow, 'who' | 'way'> {
  const { who, isPage } = fromAuthor(by);
  return { who, way: isPage ? 'page' : /\bwebhook\b/.test(by) ? 'webhook' : 'command' };
}
