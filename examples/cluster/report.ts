// Reports the results of the demo from the provider's meter, by limit and by agent.

import { renderColumns } from '../demo/columns.ts';
import type { Arrival } from '../provider/meter.ts';
import { shareFairly } from './fair-share.ts';
import { judge, type Period } from './judge.ts';
import type { Limit } from './limits.ts';
import type { Offer } from './load.ts';

/** An interval in which no call of an agent could reach the provider, regardless of the limits. */
export type Absence = { readonly agent: string; readonly fromMs: number; readonly toMs: number };

export type Run = {
  readonly agents: readonly string[];
  readonly limits: readonly ({ readonly limit: Limit } & Pick<Period, 'terms' | 'travelMs'>)[];
  /** The time of the first call. Earlier arrivals are ignored. */
  readonly startMs: number;
  readonly endMs: number;
  readonly arrivals: readonly Arrival[];
  readonly offers: readonly Offer[];
  readonly absences: readonly Absence[];
};

export type Report = { readonly text: string; readonly isKept: boolean };

/** The results of one agent's calls under one limit. */
type Share = {
  readonly agent: string;
  readonly offered: number;
  readonly admitted: number;
  /** The number of calls that the agent would have received if all allowed calls had been divided fairly. */
  readonly fair: number;
};

const HEAD = ['limit', 'offered', 'arrived', 'capacity', 'over', 'used', 'max pause', 'least served'];
const SLICE_MS = 1_000;

/** Renders two tables. `isKept` is true if no limit was exceeded. */
export function reportRun(run: Run): Report {
  const limits = run.limits.map(({ limit, ...period }) => {
    const arrivedMs = arrivalsOf(run, limit).map(({ atMs }) => atMs);
    const pausesMs = arrivedMs.map((atMs, i) => atMs - (arrivedMs[i - 1] ?? run.startMs));
    return {
      name: limit.policy,
      admitted: arrivedMs.length,
      ...judge(arrivedMs, { ...period, endMs: run.endMs }),
      pauseMs: Math.max(0, ...pausesMs),
      shares: sharesOf(run, limit),
    };
  });
  const rows = limits.map(({ name, admitted, allowed, over, pauseMs, shares }) => [
    name,
    ...[shares.reduce((total, { offered }) => total + offered, 0), admitted, allowed, over].map(String),
    toPercent(admitted / allowed),
    `${(pauseMs / 1_000).toFixed(1)} s`,
    describeLeast(shares),
  ]);
  const travelMs = Math.ceil(Math.max(...run.limits.map((limit) => limit.travelMs)));
  const title = `Counted by the provider, where calls arrived up to ${travelMs} ms after they were allowed:`;
  return {
    text: [title, renderColumns([], [HEAD, ...rows]), renderShares(limits)].join('\n\n'),
    isKept: limits.every(({ over }) => over === 0),
  };
}

function toPercent(part: number): string {
  return `${(100 * part).toFixed(0)} %`;
}

/** Names the agent that got the smallest fraction of its fair share, and that fraction. */
function describeLeast(shares: readonly Share[]): string {
  const [least] = shares
    .map(({ agent, admitted, fair }) => ({ agent, part: fair === 0 ? 1 : admitted / fair }))
    .sort((a, b) => a.part - b.part);
  return least === undefined ? '' : `${least.agent}, ${toPercent(least.part)} of fair`;
}

function renderShares(
  limits: readonly { readonly name: string; readonly shares: readonly Share[] }[],
): string {
  const groups = limits.map(({ name }, i) => ({ title: name, fromColumn: 2 + 4 * i }));
  const head = ['agent', ...limits.flatMap(() => ['  ', 'offered', 'arrived', 'fair share'])];
  const rows = (limits[0]?.shares ?? []).map(({ agent }, i) => [
    agent,
    ...limits.flatMap(({ shares }) => {
      const { offered, admitted, fair } = shares[i] ?? { offered: 0, admitted: 0, fair: 0 };
      return ['', ...[offered, admitted, Math.round(fair)].map(String)];
    }),
  ]);
  return renderColumns(groups, [head, ...rows]);
}

function sharesOf(run: Run, limit: Limit): readonly Share[] {
  const offers = offersOf(run, limit);
  const arrivals = arrivalsOf(run, limit);
  const fair = fairShares(run, offers, arrivals);
  return run.agents.map((agent, i) => ({
    agent,
    offered: offers.filter((offer) => offer.agent === agent).length,
    admitted: arrivals.filter(({ account }) => account === agent).length,
    fair: fair[i] ?? 0,
  }));
}

/** Divides the allowed calls of each second fairly among the agents that were able to call. */
function fairShares(
  { agents, absences, startMs, endMs }: Run,
  offers: readonly Offer[],
  arrivals: readonly Arrival[],
): readonly number[] {
  const totals = agents.map(() => 0);
  const isAbsent = ({ agent, atMs }: Offer): boolean =>
    absences.some((absence) => absence.agent === agent && absence.fromMs <= atMs && atMs < absence.toMs);
  for (let fromMs = startMs; fromMs < endMs; fromMs += SLICE_MS) {
    const isNow = ({ atMs }: { readonly atMs: number }): boolean =>
      atMs >= fromMs && atMs < fromMs + SLICE_MS;
    const wanted = offers.filter((offer) => isNow(offer) && !isAbsent(offer));
    const byAgent = agents.map((agent) => wanted.filter((offer) => offer.agent === agent).length);
    shareFairly(byAgent, arrivals.filter(isNow).length).forEach((share, i) => {
      totals[i] = (totals[i] ?? 0) + share;
    });
  }
  return totals;
}

/** Returns arrival times in ascending order. */
export function arrivalsOf(
  { arrivals, startMs }: Pick<Run, 'arrivals' | 'startMs'>,
  { providerPath }: Limit,
): readonly Arrival[] {
  return arrivals.filter(({ path, atMs }) => path === providerPath && atMs >= startMs);
}

function offersOf({ offers, startMs }: Run, limit: Limit): readonly Offer[] {
  return offers.filter(({ policy, atMs }) => policy === limit.policy && atMs >= startMs);
}
