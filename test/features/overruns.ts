// Checks that a budget ends the running calls that it should, and no others: docs/explanation/limits.md. Every model's
// text is one token long, so only a budget of compute time has a cause.

import type { Limit, Rules } from './model.ts';
import { amountOf, limitsOf, matches } from './rules.ts';
import { found, type Story, type Trip, type Violation } from './story.ts';

/** Running calls are checked every second, and the owner of a shared budget is asked after that. */
const CHECK_MS = 1_250;

/** The enforced budgets of compute time that apply to a request to a tool server. */
function timeBudgetsOf(rules: Rules, { call }: Trip): Limit[] {
  if (!['http', 'mcp', 'task'].includes(call.via)) return [];
  return [...limitsOf(rules).values()].filter(
    (limit) =>
      limit.unit === 'ComputeSeconds' && limit.budget && call.uses.some((use) => matches(limit, call, use)),
  );
}

export function* groundlessOverruns(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    if (trip.ended?.denial?.reason !== 'BUDGET_OVERRUN') continue;
    const budgets = story.rules(trip.at, trip.ended.at).flatMap((rules) => timeBudgetsOf(rules, trip));
    const amounts = budgets.flatMap((limit) => [
      amountOf(limit),
      ...(limit.overrides ?? []).map((each) => Number(each.limit)),
    ]);
    const tookMs = trip.ended.atMs - trip.atMs;
    if (tookMs < 1_000 * Math.min(...amounts))
      yield found('ended-without-overrun', trip, `after ${tookMs} ms`);
  }
}

export function* unendedOverruns(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const { call, left, ended } = trip;
    // The client of a task does not wait for the call's end.
    if (left === undefined || ended === undefined || call.via === 'task') continue;
    const [rules, ...changed] = story.rules(0, ended.at);
    if (
      rules === undefined ||
      changed.length > 0 ||
      story.has(['top-up', 'approve', 'control-lost'], 0, ended.at)
    )
      continue;
    const ranMs = ended.atMs - left.atMs;
    // Every run crosses midnight, which refills a shorter period.
    const isOverrun = (limit: Limit) =>
      /Month|Total/.test(limit.budget?.period ?? '') &&
      !limit.overrides &&
      ranMs > 1_000 * (amountOf(limit) + 1) + CHECK_MS;
    if (timeBudgetsOf(rules, trip).some(isOverrun))
      yield found('overrun-did-not-end-call', trip, `it ran for ${ranMs} ms`);
  }
}
