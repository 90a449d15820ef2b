// Checks that every denial has a cause that its numbers explain, and that a lone caller
// that honours the retry delay is allowed.

import {
  type Call,
  type Denial,
  isModelCall,
  type Limit,
  type Rules,
  START_MS,
  type ToolUse,
} from './model.ts';
import {
  amountOf,
  between,
  COUNTED,
  isAbout,
  isRestricted,
  isStopped,
  keysOf,
  limitsOf,
  matches,
  toMs,
} from './rules.ts';
import { found, isJob, membersOf, nounOf, type Story, type Trip, type Violation } from './story.ts';
import { hasOwnMessage } from './texts.ts';

/** Whether a denial for this reason has a cause. Undefined for a reason that names a limit, or that is not judged. */
function hasCause(
  story: Story,
  trip: Trip,
  reason: string,
  uses: (ToolUse | undefined)[],
): boolean | undefined {
  const { call, at, atMs, ended } = trip;
  const all = story.rules(at, ended?.at ?? story.moments.length);
  const some = (holds: (rules: Rules, use: ToolUse) => boolean) =>
    all.some((rules) => uses.some((use) => use && holds(rules, use)));
  const noes = story.all('deny').filter((no) => no.at < (ended?.at ?? at));
  const causes: Record<string, () => boolean> = {
    STOPPED: () => all.some((rules) => uses.some((use) => isStopped(rules, call, use, atMs))),
    TOOL_RESTRICTED: () => some((rules, use) => isRestricted(rules, call, use)),
    APPROVAL_DENIED: () => some((_, use) => noes.some(({ subject }) => isAbout(subject, call, use))),
    // The arguments of a tunnel cannot be read. All others can.
    ARGUMENT_NOT_SUMMED: () => call.via === 'tunnel',
    TOO_MUCH_HELD: () => story.trips.some((other) => other !== trip && other.call.isLarge),
    UNKNOWN_ROUTE: () => false,
    SHUTTING_DOWN: () => story.has(['shutdown'], 0, ended?.at ?? at),
  };
  return causes[reason]?.();
}

export function* groundlessDenials(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const reason = trip.ended?.denial?.reason ?? '';
    if (hasCause(story, trip, reason, membersOf(trip.call)) === false)
      yield found('denied-without-cause', trip, reason);
  }
  for (const { fromModel, outcome, reason, tool, ts } of story.run.log) {
    if (!fromModel || outcome !== 'deny') continue;
    const open = story.trips.filter(({ call, atMs }) => isModelCall(call) && START_MS + atMs <= ts);
    const isCause = (trip: Trip) =>
      hasCause(
        story,
        trip,
        reason,
        trip.call.uses.filter((use) => use.tool === tool),
      );
    if (open.every((trip) => isCause(trip) === false))
      yield found('withheld-without-cause', undefined, `${tool}: ${reason}`);
  }
}

const isOfLimit = (denial: Denial | undefined): denial is Denial =>
  /^(THROTTLED|DEFERRED|EXHAUSTED)$/.test(denial?.class ?? '') &&
  /_(EXCEEDED|EXHAUSTED)$/.test(denial?.reason ?? '');

/**
 * Returns the time until which a request may occupy a limit. A denied caller keeps its queue position for a while after
 * its retry delay.
 */
function claimsUntilMs(trip: Trip): number {
  const { ended, facts } = trip;
  if (ended === undefined || ended.how === 'task' || isJob(trip)) return Number.POSITIVE_INFINITY;
  return (facts.at(-1)?.atMs ?? 0) + (ended.denial?.retryAfterMs ? ended.denial.retryAfterMs + 60_000 : 0);
}

/**
 * Whether one key of the limit has room for the request, assuming that every other request that could have used the key
 * did so.
 */
function hasRoom(written: Limit, [key, own]: [string, Call], trip: Trip, others: Trip[]): boolean {
  const atMs = trip.ended?.atMs ?? 0;
  const [limit, largest] = between(written, own, written.rates ? 0 : trip.atMs, atMs);
  // Usage accumulated under a higher rate takes longer to refill.
  const slower = amountOf(limit) === amountOf(largest) ? 1 : Number.POSITIVE_INFINITY;
  const taken = ({ call }: Trip) =>
    (isModelCall(call)
      ? [undefined, ...call.uses.flatMap((use) => [use, undefined])]
      : membersOf(call)
    ).filter((use) => matches(limit, call, use)).length;
  const fits = (size: unknown, spanMs: number) =>
    [trip, ...others.filter((other) => claimsUntilMs(other) >= atMs - spanMs)]
      .filter(({ call }) => keysOf(limit, call).has(key))
      .reduce((sum, each) => sum + taken(each), 0) <= Number(size);
  if (limit.max !== undefined) return fits(limit.max, 0);
  if (limit.budget !== undefined)
    return !limit.budget.pace && fits(limit.budget.limit, Number.POSITIVE_INFINITY);
  return (limit.rates ?? []).every(({ limit, window, burst = limit }) =>
    fits(burst, slower * toMs(window) * Math.max(1, Number(burst) / Number(limit))),
  );
}

export function* unexplainedDenials(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const { call, ended } = trip;
    const denial = ended?.denial;
    if (ended === undefined || !(denial?.reason === 'LIMIT_IS_ZERO' || isOfLimit(denial))) continue;
    const name = `${denial.policy?.name}/${denial.policy?.limit}`;
    const versions = (from: number) =>
      story.rules(from, ended.at).flatMap((rules) => limitsOf(rules).get(name) ?? []);
    // A call that started before any policy used a key part has no value for that part.
    const isNew = (each: Limit) => story.rules(0).some((rules) => limitsOf(rules).get(name) !== each);
    if (versions(trip.at).some((each) => isNew(each) && /(label|claim|tag):/.test(JSON.stringify(each))))
      continue;
    const limit = versions(trip.at).findLast((each) =>
      membersOf(call).some((use) => matches(each, call, use)),
    );
    if (limit === undefined) yield found('denial-names-no-limit', trip, `${name} does not apply to it`);
    else if (!mayBeShrunk(story, ended.at) && versions(0).every((each) => each === limit))
      yield* wrongNumbers(story, trip, denial, limit);
  }
}

/** Whether a limit may be below its configured amount, because its upstream is degraded or its owner is unavailable. */
function mayBeShrunk(story: Story, at: number): boolean {
  const isAdaptive = ({ policies }: Rules) => Object.values(policies).some(({ adaptive }) => adaptive);
  return story.has(['control-lost'], 0, at) || story.rules(0, at).some(isAdaptive);
}

/** The amount of the key that a denial shows, if it can be compared with the written ones. */
function shownAmount(denial: Denial, { overrides, unit }: Limit): number | undefined {
  const quota = denial.reason === 'LIMIT_IS_ZERO' ? 0 : denial.limit?.quota;
  return quota === 0 || (overrides && COUNTED.includes(unit)) ? quota : undefined;
}

function* wrongNumbers(story: Story, trip: Trip, denial: Denial, limit: Limit): Generator<Violation> {
  const { at = 0, atMs = 0, text = '' } = trip.ended ?? {};
  const others = story.trips.filter(
    (other) => other.at < at && other !== trip && (other.caller !== trip.caller || other.left),
  );
  const shown = `${limit.name}: ${JSON.stringify(denial.limit)}`;
  const isBehind = text.includes('ahead of this one');
  // A policy's own message does not say whether other calls are ahead.
  const mayBeBehind = isBehind || (hasOwnMessage(story, trip) && others.length > 0);
  // Denials for an argument sum omit the amounts.
  const showsRoom =
    denial.limit && denial.limit.remaining >= denial.limit.requested && limit.unit !== 'ArgumentSum';
  const keys = [...keysOf(limit, trip.call)];
  const amounts = keys.flatMap(([, call]) => between(limit, call, trip.atMs, atMs).map(amountOf));
  const quota = shownAmount(denial, limit);
  if (quota !== undefined && !amounts.includes(quota) && !story.has(['top-up', 'approve'], 0, at))
    yield found('denial-shows-other-amount', trip, `${shown}, but its key has ${amounts}`);
  else if (COUNTED.includes(limit.unit) && keys.every((key) => hasRoom(limit, key, trip, others)))
    yield found('denied-with-room', trip, shown);
  else if (showsRoom && !mayBeBehind) yield found('denial-shows-room', trip, shown);
  else if (isBehind && others.length === 0) yield found('denial-invents-queue', trip, shown);
}

export function* uselessWaits(story: Story): Generator<Violation> {
  for (const retry of story.trips) {
    const first = story.trips.findLast(({ caller, at }) => caller === retry.caller && at < retry.at);
    const { ended } = retry;
    const told = first?.ended?.denial;
    if (!first || !ended || retry.call.habit === 'hammers' || !isOfLimit(told) || !isOfLimit(ended.denial))
      continue;
    // docs/reference/errors.md#the-announced-wait: if several policies have different owners, the first denial counts.
    if (story.run.hasControl && told.policy?.name !== ended.denial.policy?.name) continue;
    const isAlone = story.trips.every(
      (other) =>
        (other.caller === retry.caller && !isJob(other)) ||
        other.at > ended.at ||
        claimsUntilMs(other) < first.atMs ||
        (other.left && !isJob(other) && (other.facts.at(-1)?.at ?? 0) < first.at),
    );
    const all = story.rules(first.at, ended.at);
    const expires = all
      .flatMap((rules) => [...limitsOf(rules).values()])
      .some((limit) =>
        [...keysOf(limit, retry.call).values()].some(
          (call) => new Set(between(limit, call, first.atMs, ended.atMs).map(amountOf)).size > 1,
        ),
      );
    if (isAlone && all.length === 1 && !expires && !mayBeShrunk(story, ended.at))
      yield found(
        `${nounOf(retry.call)}-waited-in-vain`,
        retry,
        `${told.reason} with a wait of ${told.retryAfterMs} ms, then ${ended.denial.reason}`,
      );
  }
}
