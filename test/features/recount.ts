// Recounts tokens and dollars: compares what Flyball has charged and reported with the provider's own bill. Where the
// manual promises no exact amount, it gives a range.

import {
  type Books,
  type Call,
  capOf,
  type Limit,
  lacksOnlyUsage,
  requestsIn,
  responseIdOf,
  START_MS,
  startsJob,
  type Usage,
} from './model.ts';
import { amountOf, between, isMetered, keysOf, limitsOf, matches, stopsOf, toKey, toMs } from './rules.ts';
import { found, isJob, type Moment, type Of, type Story, type Trip, type Violation } from './story.ts';

type Range = readonly [least: number, most: number];

/** One item of the provider's bill. `left` is when its request arrived, and `seen` when its usage was first sent. */
type Item = Of<'billed'> & { trip: Trip; left: Moment; seen: Moment | undefined };

const NOTHING: Range = [0, 0];
const TAIL_MS = 2_000;
const DAY_MS = 86_400_000;

/** A job keeps its reservation for about 15 minutes after the last response about it. */
const RESERVED_MS: Range = [14 * 60_000, 15 * 60_000];

const sumOf = (ranges: Range[]): Range => ranges.reduce((a, b) => [a[0] + b[0], a[1] + b[1]], NOTHING);
const either = (...ranges: Range[]): Range => [Math.min(...ranges.flat()), Math.max(...ranges.flat())];

/** Returns an item's amount as Flyball counts it, with each model request rounded up to a micro-dollar. */
function exactly({ trip }: Item, amount: number): Range {
  const rounded = requestsIn(trip.call) * Math.ceil(amount / requestsIn(trip.call));
  return [rounded, rounded];
}

/** docs/reference/routes.md#batches: a download settles no batch while the control plane is unreachable. */
function settlingFetch(story: Story, { id, call }: Trip): Moment | undefined {
  const isInOutage = ({ at }: Moment) =>
    story.all('control-lost', 'active').findLast((each) => each.at < at)?.is === 'control-lost';
  const fetches = story.all('fetched').filter(({ job }) => job === id);
  const isMissed =
    call.via === 'messageBatch' &&
    fetches.every(isInOutage) &&
    story.run.books?.openJobs.includes(responseIdOf(id));
  return isMissed ? undefined : fetches[0];
}

function itemsOf(story: Story): Item[] {
  return story.trips.flatMap((trip) =>
    trip.facts
      .filter((fact) => fact.is === 'billed')
      .map((billed) => {
        const before = trip.facts.filter(({ at }) => at < billed.at);
        const left = before.findLast(({ is }) => is === 'left') as Moment;
        const seen = isJob(trip)
          ? settlingFetch(story, trip)
          : before.find(({ is, at }) => is === 'done' && at > left.at);
        return { ...billed, trip, left, seen };
      }),
  );
}

function inUnit({ unit, cacheReads }: Pick<Limit, 'unit' | 'cacheReads'>, usage: Usage): number {
  const input = usage.input + (cacheReads === 'Count' ? usage.cached : 0);
  return (
    { InputTokens: input, OutputTokens: usage.output, TotalTokens: input + usage.output }[unit] ??
    usage.micros
  );
}

/**
 * docs/reference/routes.md#calls-that-end-early: a call without a usage report costs at least the output that was sent,
 * and under a strict limit the bill. It never costs more than its cap and a generous estimate of its input.
 */
function guessedCharge(limit: Pick<Limit, 'unit' | 'reserve'>, { trip, usage, sentOutput }: Item): Range {
  const [input, output] = [4 * (usage.input + usage.cached), requestsIn(trip.call) * capOf(trip.call)];
  const most = { input, cached: 0, output, micros: 3 * input + 10 * output };
  const sent = { input: 0, cached: 0, output: sentOutput, micros: sentOutput / 2 };
  // A batch reserves the most that it can cost under every limit.
  const isCovered = limit.reserve === 'Strict' || (trip.call.via === 'messageBatch' && isJob(trip));
  return [inUnit(limit, isCovered ? usage : sent), inUnit(limit, most)];
}

/** docs/explanation/limits.md#open-jobs: whether the limit charges an open job its maximum cost instead of an estimate. */
const chargesMaximum = ({ reserve, budget }: Limit): boolean =>
  reserve === 'Strict' || (budget !== undefined && (budget.assumeMaxCost ?? 'Always') === 'Always');

/** The estimate with which a job was listed. A job that started during an outage may never have been listed. */
function estimatedCharge(story: Story, limit: Limit, item: Item): Range {
  const estimate = story.run.estimates[responseIdOf(item.id)];
  if (estimate === undefined) return guessedCharge(limit, item);
  const [least, most] = guessedCharge(limit, item);
  const listed = inUnit(limit, estimate);
  if (limit.unit === 'USD' || limit.unit === 'OutputTokens') return [Math.max(least, listed), listed];
  // Each unit has its own estimate of the input, which is not listed, and is capped at its smallest budget.
  const limits = story.rules(0, item.at).flatMap((rules) => [...limitsOf(rules).values()]);
  // If the listed output is the job's maximum, it says nothing about a limit that charges an estimate.
  const listsMaximum = limits.some(
    (each) =>
      each.unit === 'OutputTokens' && chargesMaximum(each) && matches(each, item.trip.call, undefined),
  );
  if (listsMaximum && !chargesMaximum(limit)) return [least, most];
  const amounts = limits
    .filter(({ unit }) => unit === limit.unit)
    .flatMap((each) => [amountOf(each), ...(each.overrides ?? []).map(({ limit }) => Number(limit))]);
  const output = Math.min(inUnit(limit, { ...estimate, input: 0 }), item.usage.output, ...amounts);
  return [Math.max(least, output), most];
}

/** The final cost of a call, across all periods. */
function chargeOf(story: Story, limit: Limit, item: Item): Range {
  if (item.seen === undefined)
    return isJob(item.trip) ? estimatedCharge(story, limit, item) : guessedCharge(limit, item);
  const bill = exactly(item, inUnit(limit, item.usage));
  // A reset has already cleared the estimate, so there is no refund.
  const mayBeReset = story
    .all('top-up')
    .some((each) => each.limit === limit.name && each.atMs >= item.left.atMs);
  if (!mayBeReset || !wasLate(story, item).includes(true)) return bill;
  return [bill[0], Math.max(bill[1], estimatedCharge(story, limit, item)[1])];
}

/** Returns whether a job's usage was seen after its reservation had ended, or both values if that is unknown. */
function wasLate(story: Story, { trip, seen, left }: Item): boolean[] {
  if (seen === undefined || !isJob(trip)) return [false];
  if (trip.call.via === 'messageBatch') return [true];
  const polls = story.trips.filter(({ call }) => call.job === trip.id).flatMap((poll) => poll.left ?? []);
  const times = [left, ...polls.filter(({ at }) => at < seen.at), seen].map(({ atMs }) => atMs);
  const longestMs = Math.max(...times.slice(1).map((atMs, at) => atMs - (times[at] ?? 0)));
  if (longestMs > RESERVED_MS[1]) return [true];
  return longestMs < RESERVED_MS[0] && !story.has(['control-lost'], 0, seen.at) ? [false] : [false, true];
}

/** The number of the period that contains this time. Only a day in UTC ends during a run. */
function periodOf({ budget }: Limit, atMs: number): number {
  const ends = budget?.period === 'Day' && budget.timeZone === undefined;
  return ends ? Math.floor((START_MS + atMs) / DAY_MS) - Math.floor(START_MS / DAY_MS) : 0;
}

/**
 * What a call costs in one period. It belongs to the period in which it was allowed. If a job is settled late and in
 * another period, its estimate stays in the first, and only an overrun is charged to the second.
 */
function chargeIn(story: Story, limit: Limit, item: Item, period: number): Range {
  const [first, last] = [item.left, item.seen ?? item.left].map(({ atMs }) => periodOf(limit, atMs));
  const charge = chargeOf(story, limit, item);
  const ranges = wasLate(story, item).map((isLate): Range => {
    if (!isLate || first === last) return first === period ? charge : NOTHING;
    return first === period ? estimatedCharge(story, limit, item) : overrunOf(story, limit, item);
  });
  // design/lease-design.md: the share of a disconnected sidecar is charged to the next period again.
  const mayCountAgain =
    first !== period &&
    period === 1 &&
    story.all('control-lost').some(({ atMs }) => periodOf(limit, atMs) === 0);
  return either(...ranges, ...(mayCountAgain ? [charge, estimatedCharge(story, limit, item)] : []));
}

function overrunOf(story: Story, limit: Limit, item: Item): Range {
  const [[bill], [least, most]] = [
    exactly(item, inUnit(limit, item.usage)),
    estimatedCharge(story, limit, item),
  ];
  return [Math.max(0, bill - most), Math.max(0, bill - least)];
}

/** What a call still costs under `resetAfterIdle`. Its key may have been reset since, unless the call is recent. */
function chargeIfIdle(story: Story, limit: Limit, item: Item, { toMs: readMs }: Books): Range {
  const idleMs = toMs(limit.budget?.resetAfterIdle ?? '');
  const charge = chargeOf(story, limit, item);
  if (readMs < item.left.atMs + idleMs) return charge;
  if (item.seen === undefined || !wasLate(story, item).includes(true)) return either(NOTHING, charge);
  // A refund is dropped, because the key may no longer count the estimate.
  const isRecent = readMs < item.seen.atMs + idleMs && !wasLate(story, item).includes(false);
  const least = isRecent ? overrunOf(story, limit, item) : NOTHING;
  return either(least, charge, [least[0], estimatedCharge(story, limit, item)[1]]);
}

/** One key of a budget in tokens or dollars, with the items that it counts. `call` is one of their calls. */
type Account = { name: string; limit: Limit; key: string; call: Call; items: Item[] };

/** The budgets in tokens or dollars that are enforced, unchanged, throughout the run. */
function budgetsOf(story: Story): [string, Limit][] {
  const [first = [], ...later] = story.rules(0, story.moments.length).map(limitsOf);
  return [...first].filter(
    ([name, limit]) =>
      limit.budget && isMetered(limit.unit) && later.every((each) => each.get(name) === limit),
  );
}

function accountsOf(story: Story): Account[] {
  const accounts = new Map<string, Account>();
  for (const [name, limit] of budgetsOf(story))
    for (const item of itemsOf(story).filter(({ trip }) => matches(limit, trip.call, undefined)))
      for (const [key, call] of keysOf(limit, item.trip.call))
        accounts.getOrInsert(`${name} ${key}`, { name, limit, key, call, items: [] }).items.push(item);
  return [...accounts.values()];
}

/** The smallest and the largest amount that the key had during the run, in tokens or millionths of a dollar. */
function amountsOf({ limit, call }: Account): Range {
  const [smallest, largest] = between(limit, call, 0, Number.POSITIVE_INFINITY);
  const scale = limit.unit === 'USD' ? 1e6 : 1;
  return [Math.round(amountOf(smallest) * scale), Math.round(amountOf(largest) * scale)];
}

const wasRaised = (story: Story): boolean => story.has(['top-up', 'approve'], 0, story.moments.length);

function expectedSpend(story: Story, account: Account, books: Books): Range {
  const { limit, items } = account;
  if (limit.budget?.resetAfterIdle)
    return sumOf(items.map((item) => chargeIfIdle(story, limit, item, books)));
  const spentIn = (period: number) => sumOf(items.map((item) => chargeIn(story, limit, item, period)));
  const before = spentIn(0);
  if (periodOf(limit, books.toMs) === 0) return before;
  // Overspending is deducted from the next period.
  const [smallest, largest] = amountsOf(account);
  const debt: Range = [
    wasRaised(story) ? 0 : Math.max(0, before[0] - largest),
    Math.max(0, before[1] - smallest),
  ];
  const after = sumOf([debt, spentIn(1)]);
  return periodOf(limit, books.fromMs) === 0 ? either(before, after) : after;
}

function* outside(kind: string, name: string, counted: number, [least, most]: Range): Generator<Violation> {
  const expected = least === most ? least : `${least} to ${most}`;
  if (counted < least || counted > most)
    yield found(
      `${kind}-${counted < least ? 'below' : 'above'}-bill`,
      undefined,
      `${name} has ${counted}, expected ${expected}`,
    );
}

function* wrongBudgets(story: Story): Generator<Violation> {
  const { books } = story.run;
  if (books === undefined) return;
  const accounts = new Map(accountsOf(story).map((account) => [`${account.name} ${account.key}`, account]));
  const limits = new Map(budgetsOf(story));
  const read = Map.groupBy(
    books.budgets.filter(({ limit }) => limits.has(limit)),
    ({ limit, values, verifiedUser }) =>
      `${limit} ${toKey(limits.get(limit)?.per?.map((part) => values[part] ?? '') ?? [], verifiedUser)}`,
  );
  for (const name of new Set([...accounts.keys(), ...read.keys()])) {
    const [account, spent = []] = [accounts.get(name), read.get(name)];
    const counted = spent.reduce((sum, { amount = Number.NaN }) => sum + amount, 0);
    yield* outside('budget', name, counted, account ? expectedSpend(story, account, books) : NOTHING);
  }
}

/**
 * Checks the guarantee in docs/explanation/limits.md#strict-budgets, which applies to every call whether or not
 * its usage was seen.
 */
function* exceededStrictBudgets(story: Story): Generator<Violation> {
  for (const account of wasRaised(story) ? [] : accountsOf(story)) {
    const { name, key, limit, items } = account;
    if (limit.reserve !== 'Strict' || limit.budget?.resetAfterIdle) continue;
    for (const some of Map.groupBy(items, ({ left }) => periodOf(limit, left.atMs)).values()) {
      const bill = some.reduce((sum, { usage }) => sum + inUnit(limit, usage), 0);
      const [, amount] = amountsOf(account);
      if (bill > amount)
        yield found('strict-budget-exceeded', undefined, `${name} ${key}: ${bill} of ${amount}`);
    }
  }
}

const LOGGED = {
  input: 'inputTokens',
  cached: 'cacheReadTokens',
  output: 'outputTokens',
  micros: 'costMicros',
} as const;

/** The decision log has each usage report exactly once, under the agent that made the call. */
function* wrongReports(story: Story): Generator<Violation> {
  const { log, books } = story.run;
  const agents = new Map(log.filter(({ event }) => event === 'decision').map(({ id, agent }) => [id, agent]));
  const reported = log.filter(({ event, estimated }) => event === 'settle' && !estimated);
  const seen = itemsOf(story).filter((item) => item.seen !== undefined);
  for (const agent of new Set(agents.values()))
    for (const part of ['input', 'cached', 'output', 'micros'] as const) {
      const lines = reported.filter(({ id }) => agents.get(id) === agent);
      const counted = lines.reduce((sum, line) => sum + line[LOGGED[part]], 0);
      // A sidecar that shuts down during an outage cannot close a job.
      const mayBeLost = ({ trip }: Item) =>
        !books && isJob(trip) && story.has(['control-lost'], 0, story.moments.length);
      const bills = seen
        .filter(({ trip }) => trip.call.agent === agent)
        .map((item) => either(exactly(item, item.usage[part]), ...(mayBeLost(item) ? [NOTHING] : [])));
      yield* outside('report', `${LOGGED[part]} of ${agent}`, counted, sumOf(bills));
    }
}

/** Checks that the metrics, the decision log and a budget that counts every call agree, including on estimates. */
function* differingTotals(story: Story): Generator<Violation> {
  const { log, books, estimates } = story.run;
  if (books === undefined) return;
  const settled = log.filter(({ event }) => event === 'settle');
  const open = books.openJobs.flatMap((id) => estimates[id] ?? []);
  const total = (part: keyof Usage) => settled.reduce((sum, line) => sum + line[LOGGED[part]], 0);
  const ofOpen = (part: keyof Usage) => open.reduce((sum, usage) => sum + usage[part], 0);
  // The final shutdown of a sidecar without a control plane or a state folder logs its open jobs.
  const closed = (part: keyof Usage) => total(part) - (story.run.hasControl ? 0 : ofOpen(part));
  const { flyball_tokens_total: tokens = 0, flyball_spend_micros_total: micros = 0 } = books.metrics;
  const budget = books.budgets.find(({ limit }) => limit === 'meter/outputtokens')?.amount;
  // A strict or background call that is cut off keeps its reservation, and that differs from limit to limit.
  const isStrict = story.all('change').some(({ rules }) => JSON.stringify(rules).includes('"Strict"'));
  const cut = itemsOf(story).filter(
    ({ trip, seen }) => !seen && !isJob(trip) && (isStrict || startsJob(trip.call)),
  );
  const totals = [
    ['token-metric', tokens, closed('input') + closed('cached') + closed('output'), 0],
    ['spend-metric', micros, closed('micros'), 0],
    [
      'budget',
      budget,
      closed('output') + ofOpen('output'),
      cut.reduce((sum, { trip }) => sum + requestsIn(trip.call) * capOf(trip.call), 0),
    ],
  ] as const;
  for (const [name, counted, logged, tolerance] of totals)
    if (counted !== undefined && Math.abs(counted - logged) > tolerance)
      yield found(`${name}-differs-from-log`, undefined, `${counted}, but the log has ${logged}`);
}

/** A job is listed as open until its usage is seen. */
function* wrongOpenJobs(story: Story): Generator<Violation> {
  const { books } = story.run;
  for (const { id, trip, seen } of itemsOf(story).filter(({ trip }) => isJob(trip)))
    if (books?.openJobs.includes(responseIdOf(id)) === (seen !== undefined))
      yield found(seen ? 'settled-job-is-open' : 'open-job-not-listed', trip, `open jobs: ${books.openJobs}`);
}

/**
 * docs/reference/routes.md#calls-that-end-early: after its client disconnects, a response is read to its end if the
 * provider bills all of it anyway, or if it has the id of a batch. One whose model has finished is read for 2 s. Any
 * other is closed immediately.
 */
function* mishandledDisconnects(story: Story): Generator<Violation> {
  for (const { trip, left, at, atMs } of itemsOf(story)) {
    const { call, ended } = trip;
    if (ended?.how !== 'aborted' || ended.at < left.at || ended.at > at) continue;
    const mayBeCut =
      story.has(['break', 'shutdown'], 0, at) ||
      story.rules(trip.at, at).some((rules) => stopsOf(rules, call, trip.atMs).length > 0);
    const readUntilMs = ended.atMs + readingMsOf(trip, ended.at);
    if (
      atMs < readUntilMs &&
      !trip.facts.some((fact) => fact.is === 'done' && fact.at > left.at) &&
      !call.fails &&
      !mayBeCut
    )
      yield found('abandoned-call-not-read', trip, `it was closed at ${atMs} ms`);
    if (atMs > readUntilMs)
      yield found('abandoned-call-kept-running', trip, `from ${ended.atMs} to ${atMs} ms`);
  }
}

/** How long a response may be read after its client has left at this position of the timeline. */
function readingMsOf({ call, facts }: Trip, leftAt: number): number {
  if (call.via === 'mistral' || call.via === 'messageBatch') return Number.POSITIVE_INFINITY;
  return lacksOnlyUsage(call) && facts.some(({ is, at }) => is === 'head' && at < leftAt) ? TAIL_MS : 0;
}

export const RECOUNTS = [
  mishandledDisconnects,
  wrongBudgets,
  exceededStrictBudgets,
  wrongReports,
  differingTotals,
  wrongOpenJobs,
];
