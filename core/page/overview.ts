// Builds the overview, the first screen of the web UI.

import type { Approval } from '../approvals/approval.ts';
import { limitLabel } from '../denial/denial.ts';
import { toPlansField } from '../subscriptions/plan-rows.ts';
import { compareCauses, toBlocked } from './blocked.ts';
import { isAnyWaiting } from './causes.ts';
import type { Days } from './days.ts';
import type { Forecast, LimitRow, Overview } from './page-api.ts';
import type { Scene } from './scene.ts';
import { countsAll, isCommon, type ShownLimit } from './shown-limits.ts';
import { reaches, toTime } from './viewer-context.ts';

/** Maximum number of approval requests in "Blocked now", and of its other lines. */
const MAX_LINES = 12;

/**
 * A budget is shown as the monthly budget only if it has counted at least this fraction of the month's spend. It may
 * have counted less because its policy covers only some agents, or was created mid-month.
 */
const COVERED = 0.9;

/** The spend from the usage history, for the same viewer and namespaces. */
export type Spending = Pick<Overview, 'agents' | 'namespaces' | 'hours'> & {
  readonly days: Days;
  /** The spend on each of `days.past`. */
  readonly past: readonly number[];
  /**
   * How much of each day's spend is based on guessed prices. There is one entry for each of `days.past`, followed by
   * one for today.
   */
  readonly guessed: readonly number[];
  /** Like `guessed`, for list-price equivalents. */
  readonly subscription: readonly number[];
  /** See `forecastRest`. */
  readonly rest: Forecast | null;
};

/** `search` selects the approval requests to list. */
export function toOverview(scene: Scene, spending: Spending, search = ''): Overview {
  const { context, sidecars, causes, blocked } = scene;
  const sorted = causes.toSorted(compareCauses);
  const asking = sorted.filter((cause) => cause.state === 'asks');
  const found = asking.filter(({ requests }) => requests.some((request) => isFound(request, search)));
  const listed = [found, sorted.filter(({ state }) => state !== 'asks')].flatMap((lines) =>
    lines.slice(0, MAX_LINES),
  );
  const isListed = new Set(listed);
  const firsts = [...blocked.values()].filter(({ state }) => state !== 'partly');
  const mayAct = context.acts === 'all' || context.acts.size > 0;
  return {
    at: toTime(context.wallMs),
    savedNote: scene.state.savedNote,
    gaps: scene.state.gaps,
    processes: scene.state.processes,
    sidecars: { connected: sidecars.connected, silent: sidecars.silent },
    may: { answer: mayAct, stop: mayAct },
    namespaces: spending.namespaces,
    customParts: toCustomParts(scene),
    hasProjects: scene.state.sidecarsIn === undefined,
    agents: spending.agents,
    ...toPlansField(scene.state.plans ?? []),
    hours: spending.hours,
    limits: scene.limits.count,
    headline: {
      blocked: firsts.length,
      asking: firsts.filter((cause) => cause.state === 'asks' && isAnyWaiting(cause.requests) !== false)
        .length,
    },
    month: toMonth(scene, spending),
    blocked: listed.map((cause) => toBlocked(cause, context)),
    blockedNotListed: firsts.filter((cause) => cause.state !== 'asks' && !isListed.has(cause)).length,
    requests: { open: asking.length, listed: Math.min(MAX_LINES, found.length) },
    next: toNext(scene),
  };
}

function isFound({ id, agent, user, session = '', what, shown }: Approval, search: string): boolean {
  const wanted = search.trim().toLowerCase();
  return [id, agent, user, session, what, shown].some((text) => text.toLowerCase().includes(wanted));
}

function toCustomParts({ state: { policies = [] }, context }: Scene): Overview['customParts'] {
  const shown = policies.filter(
    ({ namespace }) => namespace === undefined || reaches(context.shown, namespace),
  );
  return [...new Set(shown.flatMap(({ customParts = [] }) => customParts))].sort();
}

function toMonth(scene: Scene, { days: { month, past }, ...spending }: Spending): Overview['month'] {
  const { rest } = spending;
  const before = spending.past.filter((_, at) => (past[at]?.fromMs ?? 0) >= month.fromMs);
  const days = [...before, sumOf(spending.hours)];
  const spent = sumOf(days);
  const guessedDays = spending.guessed.slice(-days.length);
  const onTop = (amounts: readonly number[]): number[] => amounts.map((amount) => spent + amount);
  return {
    from: toTime(month.fromMs),
    to: toTime(month.toMs),
    spent,
    days,
    budget: findBudget(scene, spent),
    forecast: rest && { low: onTop(rest.low), mid: onTop(rest.mid), high: onTop(rest.high) },
    subscription: sumOf(spending.subscription.slice(-days.length)) || undefined,
    guessedDays: sumOf(guessedDays) > 0 ? guessedDays : undefined,
  };
}

/** The month's budget: the smaller of the cluster budget and the sum of the namespace budgets. */
function findBudget({ limits, context }: Scene, spent: number): number | null {
  const smallest = new Map<string | undefined, ShownLimit['row']>();
  for (const { row, view, namespace } of limits.all) {
    const isFit =
      row.unit === 'USD' && row.period === 'Month' && !row.isShadow && isCommon(row) && countsAll(view);
    if (isFit && row.quota < (smallest.get(namespace)?.quota ?? Number.POSITIVE_INFINITY))
      smallest.set(namespace, row);
  }
  const ofCluster = context.shown === 'all' ? smallest.get(undefined) : undefined;
  smallest.delete(undefined);
  const quotas = [ofCluster ? [ofCluster] : [], [...smallest.values()]]
    .filter((rows) => rows.length > 0 && sumOf(rows.map(({ used }) => used)) >= COVERED * spent)
    .map((rows) => sumOf(rows.map(({ quota }) => quota)));
  return quotas.length === 0 ? null : Math.min(...quotas);
}

function toNext({ limits }: Scene): Overview['next'] {
  let next: Overview['next'] = null;
  for (const { row, namespace } of limits.all) {
    const { usedUpAt: at, isShadow } = row;
    if (at === null || isShadow || (next !== null && next.at <= at)) continue;
    next = { name: toOwnerName(row, namespace), limit: row, at };
  }
  return next;
}

/** A budget without a key is named after its namespace. On a machine, that is `default`, which says nothing. */
function toOwnerName({ key, runOf, policy, name }: LimitRow, namespace = 'the cluster'): string {
  const owner = runOf ?? key.agent ?? (Object.values(key).join(', ') || namespace);
  return owner === 'default' ? limitLabel(policy, name) : owner;
}

function sumOf(amounts: readonly number[]): number {
  return amounts.reduce((sum, each) => sum + each, 0);
}
