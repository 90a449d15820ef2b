// The judge's checks of plan ceilings: docs/explanation/limits.md#plan-ceilings.

import { type Call, isModelCall, PLAN_USED_PERCENT, type Rules, UPSTREAMS } from './model.ts';
import { enforced } from './rules.ts';
import { found, type Moment, type Story, type Trip, type Violation } from './story.ts';

const isReached = (rules: Rules): boolean =>
  enforced(rules).some(({ planCeilingPercent = 101 }) => planCeilingPercent <= PLAN_USED_PERCENT);

/** All calls have the same API key, so only upstreams and verified users have separate accounts. */
const accountOf = ({ via, claim, user }: Call): string =>
  `${UPSTREAMS[via]} ${claim === undefined ? '' : user}`;

/** The responses that have brought a reading of this call's account, unless it has expired by then. */
function readingsAt(story: Story, { call }: Trip, { at, atMs }: Moment): { trip: Trip; head: Moment }[] {
  return story.trips
    .filter((trip) => accountOf(trip.call) === accountOf(call) && atMs < (trip.call.planResetMs ?? 0))
    .flatMap((trip) =>
      trip.facts.filter((fact) => fact.is === 'head' && fact.at < at).map((head) => ({ trip, head })),
    );
}

export function* exceededCeilings(story: Story): Generator<Violation> {
  for (const { trip, moment, isInAnswer } of story.passes) {
    if (isInAnswer || !isModelCall(trip.call) || !story.rules(moment.at).every(isReached)) continue;
    // A reading that races with this call, or with the end of its own, may not have arrived.
    const isKnown = readingsAt(story, trip, moment).some(
      ({ trip: { ended }, head }) =>
        head.atMs < moment.atMs && (ended?.how === 'answered' || (ended?.atMs ?? 0) > head.atMs),
    );
    if (isKnown) yield found('call-left-at-ceiling', trip, `at ${moment.atMs} ms`);
  }
}

export function* earlyCeilings(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const { ended } = trip;
    if (ended?.denial?.reason !== 'PLAN_CEILING_REACHED') continue;
    const hasCause =
      story.rules(trip.at, ended.at).some(isReached) && readingsAt(story, trip, ended).length > 0;
    if (!hasCause || !isModelCall(trip.call))
      yield found('denied-below-ceiling', trip, `at ${ended.atMs} ms`);
  }
}
