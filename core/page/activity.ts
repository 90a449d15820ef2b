// The rows of the Activity view: what people, policies and runaway rules have done.

import type { Approval } from '../approval/approval.ts';
import { isDone } from '../extra/budget-act.ts';
import { partsOfRule } from '../extra/budget-name.ts';
import { valuesOf } from '../extra/budget-search.ts';
import type { HistoryRecord } from '../extra/write-off.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import type { StopAct } from '../stop/stop-act.ts';
import { type NamedAgent, namespaceOfStop } from './causes.ts';
import type { ActRow } from './page-api.ts';
import type { PastActs, PolicyEdit } from './page-source.ts';
import { describeAmount, describeTarget, describeTime, fromAuthor } from './sentences.ts';
import { isTime, namespaceOfPolicy, sees, toTime, type ViewerContext } from './viewer-context.ts';

/** An act, whose text is built only if it is shown. */
type ActEntry = {
  readonly atMs: number;
  readonly namespace: string | undefined;
  /** A glob; undefined if the act is not about an agent. */
  readonly agent: string | undefined;
  toLine(): Omit<ActRow, 'at'>;
};

/**
 * The visible acts from `offset` on, newest first, and their total number. With `agent`: only acts about that agent.
 */
export function toActRows(
  past: PastActs,
  context: ViewerContext,
  { offset, count, agent }: { readonly offset: number; readonly count: number; readonly agent?: NamedAgent },
): { readonly rows: ActRow[]; readonly total: number } {
  const isAbout = (entry: ActEntry): boolean =>
    agent === undefined ||
    (entry.agent !== undefined &&
      (entry.namespace ?? agent.namespace) === agent.namespace &&
      matchesGlob(entry.agent, agent.name));
  const entries = [
    ...past.policies.map(ofPolicy),
    ...past.answers.map(ofAnswer),
    // Skip extra amounts from approvals: the answer's own row already shows them.
    ...past.budgets.filter(({ act }) => !act.id.startsWith('approval-')).flatMap(ofBudget),
    ...past.stops.map((act) => ofStop(act, context)),
  ]
    // On a single machine an agent can write the files that these acts come from.
    .filter(({ atMs }) => isTime(atMs))
    .filter((entry) => sees(context, entry.namespace) && isAbout(entry))
    .reverse()
    .sort((a, b) => b.atMs - a.atMs);
  const rows = entries
    .slice(offset, offset + count)
    .map(({ atMs, toLine }) => ({ at: toTime(atMs), ...toLine() }));
  return { rows, total: entries.length };
}

function ofStop(act: StopAct, context: ViewerContext): ActEntry {
  const { atMs, target, kind, untilMs, reason, by } = act;
  const toLine = () => {
    const until = Number.isFinite(untilMs) ? ` until ${describeTime(untilMs, context)}` : '';
    const what = `${kind === 'stop' ? 'stopped' : 'resumed'} ${describeTarget(target)}${until}`;
    return kind === 'stop' && target.runaway !== undefined && by.startsWith('the policy ')
      ? { who: 'Flyball', way: 'policy', what, on: by.slice('the policy '.length), reason }
      : { ...toAuthor(by), what, on: '', reason };
  };
  return { atMs, namespace: namespaceOfStop(act), agent: target.agent, toLine };
}

function ofAnswer({ answeredMs, namespace, agent, by, state, budget, policy, what }: Approval): ActEntry {
  const toLine = () => {
    const more =
      budget && (state === 'denied' ? 'more' : `${describeAmount(budget.unit, budget.amount)} more`);
    return {
      ...toAuthor(by),
      on: budget ? partsOfRule(budget.rule).name : policy,
      reason: '',
      what: `${state === 'denied' ? 'denied' : 'allowed'} ${agent} ${more ?? `a call of ${what}`}`,
    };
  };
  return { atMs: answeredMs, namespace, agent, toLine };
}

function ofBudget({ act, result }: HistoryRecord): ActEntry[] {
  if (!isDone(result)) return [];
  const { name, namespace, per, unit = 'Requests' } = partsOfRule(act.bucket.ruleId);
  const values = valuesOf(per, act.bucket.key);
  const toLine = () => {
    const [recipient, amount] = [describeKey(values), describeAmount(unit, result.units)];
    const what = {
      add: `allowed ${recipient} ${amount} more`,
      reset: `reset the budget of ${recipient}`,
      undo: `took back ${amount} from ${recipient}`,
      'write-off': `wrote off ${amount} of the budget of ${recipient}`,
    }[act.kind];
    const author = act.kind === 'write-off' ? { who: 'Flyball', way: 'control plane' } : toAuthor(act.by);
    return { ...author, what, on: name, reason: act.reason };
  };
  return [{ atMs: act.atMs, namespace: namespace ?? values.tenant, agent: values.agent, toLine }];
}

function ofPolicy({ atMs, by, policy, change, revision }: PolicyEdit): ActEntry {
  const line = { who: by || 'Somebody', what: `${change} a policy (revision ${revision})`, on: policy };
  const toLine = () => ({ ...line, reason: '', way: 'policy' });
  return { atMs, namespace: namespaceOfPolicy(policy), agent: undefined, toLine };
}

/** `coder`, `user ann`, `all agents`. */
export function describeKey(values: Readonly<Record<string, string>>): string {
  const parts = Object.entries(values).map(([part, value]) =>
    part === 'agent' ? value : `${part} ${value}`,
  );
  return parts.join(', ') || 'all agents';
}

function toAuthor(by: string): Pick<ActRow, 'who' | 'way'> {
  const { who, isPage } = fromAuthor(by);
  return { who, way: isPage ? 'page' : /\bwebhook\b/.test(by) ? 'webhook' : 'command' };
}
