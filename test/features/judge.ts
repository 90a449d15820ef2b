// Checks a run against the documented guarantees. It shares no code with the sidecar. Where two sets of rules may
// apply, as while a change propagates, the sidecar may follow either.

import { earlyCeilings, exceededCeilings } from './ceilings.ts';
import { groundlessDenials, unexplainedDenials, uselessWaits } from './denials.ts';
import {
  type Call,
  isModelCall,
  type Limit,
  type Rules,
  type Run,
  type Seen,
  type Subject,
  UPSTREAMS,
} from './model.ts';
import { groundlessOverruns, unendedOverruns } from './overruns.ts';
import { RECOUNTS } from './recount.ts';
import {
  between,
  COUNTED,
  enforced,
  guards,
  isAbout,
  isRestricted,
  isStopped,
  keysOf,
  limitsOf,
  matches,
  needsYes,
  stopsOf,
  toMs,
} from './rules.ts';
import {
  found,
  type Moment,
  membersOf,
  nounOf,
  type Of,
  type Pass,
  Story,
  type Trip,
  type Violation,
} from './story.ts';
import { wrongTexts } from './texts.ts';

/** Tolerance for timing: waits are polled, and a stop lets the current stream event finish. */
const POLL_MS = 250;

// 1. No call is allowed that the rules active at that moment forbid. One approval allows one call.

/**
 * The rules that apply to an allowed call. Empty for a tool call in a response that began while no tool rule was
 * active.
 */
function rulesFor(story: Story, { trip, moment, isInAnswer }: Pass): Rules[] {
  const head = trip.facts.find(({ is }) => is === 'head') ?? moment;
  const isRead = story.rules(head.at).every((rules) => guards(rules, trip.call, head.atMs));
  return isInAnswer && !isRead ? story.rules(head.at, moment.at) : story.rules(moment.at);
}

function describe({ trip, moment, use, isInAnswer }: Pass): [where: string, detail: string] {
  const heldMs = (trip.left?.atMs ?? 0) - trip.atMs;
  const detail = `${use?.tool ?? 'the model call'} at ${moment.atMs} ms, after a hold of ${heldMs} ms`;
  return [`${isInAnswer ? 'tool-reached-agent' : 'call-left'}${heldMs > 0 ? '-after-hold' : ''}`, detail];
}

function* forbiddenPasses(story: Story): Generator<Violation> {
  for (const pass of story.passes) {
    const { trip, use, moment } = pass;
    const all = rulesFor(story, pass);
    const [where, detail] = describe(pass);
    if (all.every((rules) => isStopped(rules, trip.call, use, moment.atMs)))
      yield found(`stopped-${where}`, trip, detail);
    else if (use && all.every((rules) => isRestricted(rules, trip.call, use)))
      yield found(`restricted-${where}`, trip, detail);
  }
}

const isAt = (subject: Subject | undefined, call: Call): boolean =>
  subject?.upstream === (isModelCall(call) ? undefined : UPSTREAMS[call.via]);

/** An approval in a model's response also covers the call that the agent then sends. */
function* unapprovedPasses(story: Story): Generator<Violation> {
  const answers = story.all('approve', 'deny').filter(({ outcome }) => outcome === 'done');
  const spent = new Set<string>();
  for (const pass of story.passes) {
    const { trip, use, moment } = pass;
    if (use === undefined || !rulesFor(story, pass).every((rules) => needsYes(rules, use, pass.isInAnswer)))
      continue;
    const given = answers.filter(({ at, subject }) => at < moment.at && isAbout(subject, trip.call, use));
    const yeses = [...new Map(given.map((answer) => [answer.request, answer])).values()]
      .filter(
        ({ is, subject }) =>
          is === 'approve' && (isAt(subject, trip.call) || subject?.upstream === undefined),
      )
      .sort((a, b) => Number(isAt(b.subject, trip.call)) - Number(isAt(a.subject, trip.call)));
    const yes = yeses.map(({ request }) => `${request} ${pass.isInAnswer}`).find((each) => !spent.has(each));
    const [where, detail] = describe(pass);
    if (yes !== undefined) spent.add(yes);
    else yield found(`${given.at(-1)?.is === 'deny' ? 'denied' : 'unapproved'}-${where}`, trip, detail);
  }
}

function* failedWithdrawals(story: Story): Generator<Violation> {
  for (const { at, request, subject, outcome } of story.all('deny')) {
    const yes = story.all('approve').findLast((each) => each.at < at && each.request === request);
    if (subject === undefined || yes === undefined || outcome === 'done') continue;
    const isOwn = ({ call }: Trip) =>
      isAt(subject, call) && call.uses.some((use) => isAbout(subject, call, use));
    const hasLeft = story.passes.some(
      ({ trip, use, moment }) =>
        moment.at > yes.at && moment.at < at && use && isOwn(trip) && isAbout(subject, trip.call, use),
    );
    // An approval that is being returned cannot reach an unavailable control plane.
    if (hasLeft || story.has(['control-lost'], 0, at)) continue;
    const own = story.trips.filter((trip) => trip.at < at && isOwn(trip));
    // docs/guides/approvals.md: an approval is consumed while a later call in a response
    // waits, or an identical call in a request.
    const isConsumed = ({ call }: Trip) =>
      call.uses.filter((use) => isModelCall(call) || isAbout(subject, call, use)).length > 1;
    if (own.some(isConsumed)) continue;
    const batch = own.findLast(({ call }) => call.uses.length > 1);
    yield found(`${batch ? 'batch' : 'call'}-kept-approval`, batch ?? own.at(-1), `deny gave "${outcome}"`);
  }
}

/** The maximum number of calls that the limit allows within `spanMs`. */
function allowance({ rates, budget, max }: Limit, spanMs: number): number {
  const ofRates = (rates ?? []).map(({ limit, window, burst = limit, strict }) =>
    strict
      ? Number(limit) * (Math.floor(spanMs / toMs(window)) + 1)
      : Number(burst) + (Number(limit) * (spanMs + 1)) / toMs(window),
  );
  // Every run crosses midnight, and an idle key may be evicted.
  const isKept = budget?.period === 'Month' || (budget?.period === 'Total' && spanMs < 60_000);
  return Math.min(
    ...ofRates,
    max ?? Number.POSITIVE_INFINITY,
    isKept ? Number(budget.limit) : Number.POSITIVE_INFINITY,
  );
}

/** Whether one key of the limit forbids the last of these allowed calls, given the earlier ones. */
function isExceeded(
  story: Story,
  passes: Pass[],
  [name, limit]: [string, Limit],
  [key, call]: [string, Call],
): boolean {
  const { moment } = passes.at(-1) as Pass;
  if (!COUNTED.includes(limit.unit) || (limit.budget && story.has(['top-up', 'approve'], 0, moment.at)))
    return false;
  const isSame = (rules: Rules) => JSON.stringify(limitsOf(rules).get(name)) === JSON.stringify(limit);
  // A poll of an open job takes no slot.
  const isOver = (pass: Pass) =>
    pass.trip.call.job !== undefined ||
    pass.trip.facts.some(
      ({ is, at, atMs }) => (is === 'done' || is === 'cut') && at > pass.moment.at && atMs <= moment.atMs,
    );
  const counted = passes.filter(
    (pass) =>
      matches(limit, pass.trip.call, pass.use) &&
      keysOf(limit, pass.trip.call).has(key) &&
      !(limit.max !== undefined && isOver(pass)) &&
      story.rules(pass.trip.at, moment.at).every(isSame),
  );
  // docs/guides/mcp-and-http-tools.md: the calls of a batch are counted while it is held, and are
  // forwarded together.
  const countedMs = (pass: Pass) => (nounOf(pass.trip.call) === 'batch' ? pass.trip : pass.moment).atMs;
  const last = counted.at(-1);
  if (last === undefined || last !== passes.at(-1)) return false;
  return counted.some((_, at) => {
    const firstMs = Math.min(...counted.slice(at).map(countedMs));
    // A rate may have had a higher amount for earlier calls. Other limits use the amount at the time of the last call.
    const [, largest] = between(limit, call, limit.rates ? firstMs : countedMs(last), moment.atMs);
    return counted.length - at > allowance(largest, moment.atMs - firstMs);
  });
}

function* exceededLimits(story: Story): Generator<Violation> {
  // A tool call that appeared in a model's response was already counted there.
  const isAnnounced = ({ use, moment }: Pass) =>
    story.trips.some(
      ({ call, at }) =>
        at < moment.at && isModelCall(call) && call.uses.some(({ tool }) => tool === use?.tool),
    );
  const direct = story.passes.filter((pass) => !pass.isInAnswer && !isAnnounced(pass));
  for (const [index, { trip, moment }] of direct.entries()) {
    // A sidecar without an owner may exceed a rate by a call, but runs only as many concurrent calls as it has slots.
    const hadOutage = story.has(['control-lost'], 0, moment.at);
    const isOpen = story
      .rules(0, moment.at)
      .some((rules) => enforced(rules).some(({ failureMode }) => failureMode === 'Open'));
    const holds = ({ max }: Limit) => !hadOutage || (max !== undefined && !isOpen);
    const passes = direct.slice(0, index + 1);
    const hasBatch = passes.some((pass) => nounOf(pass.trip.call) === 'batch');
    for (const [name, limit] of story.rules(moment.at).flatMap((rules) => [...limitsOf(rules)]))
      if (
        holds(limit) &&
        [...keysOf(limit, trip.call)].some((key) => isExceeded(story, passes, [name, limit], key))
      )
        yield found(`limit-exceeded${hasBatch ? '-with-batch' : ''}`, trip, `${name} at ${moment.atMs} ms`);
  }
}

/** The last moment at which a stop can end the request, or undefined if no stop can. */
function stoppableUntil({ call, left, ended }: Trip): Moment | undefined {
  // A request that waits for memory is not yet read, so no stop is known to match it.
  if (call.isLarge && left === undefined) return undefined;
  return call.via === 'grpc' ? (left ?? ended) : ended;
}

function* unendedCalls(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const { call } = trip;
    const end = stoppableUntil(trip);
    if (end === undefined || end.atMs - trip.atMs <= 1_000) continue;
    const from = story.moments.findLast(({ atMs }) => atMs < end.atMs - 1_000)?.at ?? 0;
    const isOver = (rules: Rules) => membersOf(call).some((use) => isStopped(rules, call, use, end.atMs));
    if (story.rules(from, end.at).every(isOver))
      yield found('stop-did-not-end-call', trip, `it went on until ${end.atMs} ms`);
  }
}

// 2. No call waits longer than promised. Each gets one response and one settlement.

/**
 * The longest wait of a request, or of the tool calls in its response:
 * docs/guides/priorities.md, approvals.md, runaways.md.
 */
function promisedMs(call: Call, all: Rules[], isInAnswer: boolean): number {
  if (call.via === 'mcp') return 15_000;
  const limits = all.flatMap((rules) => [...limitsOf(rules).values()]);
  const mayAsk =
    limits.some(({ onLimit }) => onLimit?.action === 'Ask') ||
    (isInAnswer === isModelCall(call) &&
      all.some((rules) => call.uses.some((use) => needsYes(rules, use, true))));
  if (call.timeoutS !== undefined) {
    const deadlineMs = call.timeoutS * 1_000;
    return Math.max(
      Math.min(60_000, deadlineMs / 4),
      mayAsk ? Math.min(deadlineMs * 0.75, deadlineMs - 60_000) : 0,
    );
  }
  const isSlowed = all
    .flatMap(enforced)
    .some(({ anomaly }) => /Throttle|Quarantine/.test(anomaly?.action ?? ''));
  const waits = limits.map(({ onLimit }) => toMs(onLimit?.maxWait ?? '2s'));
  return Math.max(...waits, mayAsk || isInAnswer ? 20_000 : 2_000, isSlowed ? 60_000 : 0);
}

/** The longest wait for running calls: docs/explanation/limits.md#hold-times. */
function budgetWaitMs(call: Call, all: Rules[]): number {
  const waits = ({ budget, unit, reserve, onLimit }: Limit) =>
    budget !== undefined &&
    budget.assumeMaxCost !== 'Never' &&
    /Tokens|USD/.test(unit) &&
    reserve !== 'Strict' &&
    onLimit?.maxWait === undefined &&
    onLimit?.action !== 'Deny';
  const mayWait = isModelCall(call) && all.some((rules) => [...limitsOf(rules).values()].some(waits));
  return mayWait ? (call.timeoutS ?? 600) * 500 : 0;
}

/** How much longer a call may wait after the control plane was lost. `rules` is the JSON of its policies. */
function lostOwnerMs({ call }: Trip, rules: string): number {
  // docs/reference/control-plane.md#timing-of-an-outage: a reply of an owner is awaited for 2 s, also at the end of a hold.
  // docs/explanation/limits.md#hold-times: and again for a cheaper model.
  const replies = isModelCall(call) && rules.includes('cheaperModels') ? 2 : 1;
  // docs/reference/control-plane.md#timing-of-an-outage: under a budget, a call may wait for the allowance.
  return Math.max(replies * 2_000, rules.includes('"budget"') ? 10_000 : 0);
}

/** `start` is where a wait begins: at the request, or at the end of a model's response. */
function* longHold(story: Story, trip: Trip, start: Moment): Generator<Violation> {
  const { call, facts } = trip;
  const end = facts.find(({ is, at }) => at > start.at && (is === 'left' || is === 'ended'));
  if (end === undefined) return;
  const all = story.rules(trip.at, end.at);
  const isAnswer = start.is === 'done';
  const forRequest =
    !isAnswer || isWithheld(trip) ? Math.max(promisedMs(call, all, false), budgetWaitMs(call, all)) : 0;
  const mostMs = forRequest + (isAnswer ? promisedMs(call, all, true) : 0);
  const heldMs = end.atMs - start.atMs;
  const ownerMs = story.has(['control-lost'], 0, end.at) ? lostOwnerMs(trip, JSON.stringify(all)) : 0;
  // docs/explanation/limits.md#memory-accounting: up to 60 s, unless the client announces a deadline.
  // A request that waits for memory is not yet known to be MCP, and waits as any other does.
  const hasDeadline = call.via !== 'mcp' && call.timeoutS !== undefined;
  const memoryMs = call.isLarge && !isAnswer && !hasDeadline ? 60_000 : 0;
  // docs/reference/control-plane.md#timing-of-an-outage: a call waits out the first 20 s without an owner.
  if (heldMs > Math.max(Math.max(mostMs, memoryMs) + ownerMs, ownerMs && 20_000) + POLL_MS)
    yield found(
      `${isAnswer ? 'answer' : nounOf(call)}-held-too-long`,
      trip,
      `${heldMs} ms, promised ${mostMs} ms`,
    );
}

function* longHolds(story: Story): Generator<Violation> {
  for (const trip of story.trips.filter(({ call }) => call.via !== 'task'))
    for (const start of trip.facts)
      if (start.is === 'sent' || (start.is === 'done' && isModelCall(trip.call)))
        yield* longHold(story, trip, start);
}

const countOf = ({ facts }: Trip, kind: Seen['is']): number => facts.filter(({ is }) => is === kind).length;

/** After a tool call is withheld, the sidecar calls the provider again, which counts as a separate request. */
const isWithheld = (trip: Trip): boolean =>
  isModelCall(trip.call) && countOf(trip, 'tool') < trip.call.uses.length;

function* wrongAnswers(story: Story): Generator<Violation> {
  for (const trip of story.trips) {
    const { ended, left } = trip;
    const sent = countOf(trip, 'left');
    if (sent > 1 + Number(isWithheld(trip))) yield found('sent-twice', trip, `${sent} times`);
    yield* ended ? wrongEnding(story, trip, ended) : [found('no-answer', trip, 'it is still open')];
    if (left && ended?.denial?.executed === false) yield found('denied-but-sent', trip, ended.denial.reason);
    if (sent > countOf(trip, 'done') + countOf(trip, 'cut'))
      yield found('open-at-upstream', trip, 'it is still open');
  }
}

function* wrongEnding(
  story: Story,
  trip: Trip,
  { how, answers, at, atMs }: Of<'ended'>,
): Generator<Violation> {
  const { call, facts, left } = trip;
  if (answers?.some((each) => each !== 1)) yield found('not-one-answer', trip, `answers: ${answers}`);
  if (how === 'answered' && left === undefined && call.via !== 'tunnel')
    yield found('answered-but-not-sent', trip, 'no denial');
  if (
    how === 'aborted' &&
    facts.some((fact) => fact.is === 'left' && fact.atMs > atMs) &&
    call.via !== 'task'
  )
    yield found('aborted-call-left', trip, `its client had gone at ${atMs} ms`);
  const mayBreak =
    facts.some(({ is }) => is === 'cut') ||
    story.has(['shutdown'], 0, at) ||
    // Keep-alives have begun the response of an undecidable tool call, and plain JSON has no event for an error.
    (call.via === 'chat' && call.uses.length > 0 && left && story.has(['control-lost'], 0, at)) ||
    (left && story.rules(trip.at, at).some((rules) => stopsOf(rules, call, trip.atMs).length > 0));
  if (how === 'broken' && !mayBreak) yield found('no-answer', trip, 'its connection broke');
}

const ALLOWED = ['allow', 'hold', 'shadow'];

function* wrongSettlements(story: Story): Generator<Violation> {
  // A control plane keeps a job open for the next sidecar.
  let openJobs = story.run.hasControl ? (story.run.books?.openJobs.length ?? story.jobs.length) : 0;
  for (const [id, lines] of Map.groupBy(story.run.log, ({ id }) => id)) {
    const events = lines.map(({ event }) => event).join();
    const expected = ALLOWED.includes(lines[0]?.outcome ?? '') ? 'decision,settle' : 'decision';
    if (events === expected) continue;
    if (events === 'decision' && lines[0]?.kind === 'LLM' && openJobs > 0) openJobs -= 1;
    else yield found('not-one-settlement', undefined, `${id} (${lines[0]?.outcome}) has: ${events}`);
  }
}

// 3. Flyball's counts equal the provider's. Afterwards nothing is open.

const OPEN = [
  'open_reservations',
  'held_calls',
  'approval_waiting_calls',
  'concurrency_in_use',
  'open_tasks',
];

function* wrongCounts({ run, passes }: Story): Generator<Violation> {
  const modelCalls = passes.filter(({ trip, use }) => !use && isModelCall(trip.call)).length;
  const allowed = run.log.filter(({ outcome, fromModel }) => ALLOWED.includes(outcome) && !fromModel);
  const toolCalls = passes.filter(({ use, isInAnswer }) => use && !isInAnswer).length;
  const spent = (name: string) => run.books?.budgets.find(({ limit }) => limit === `meter/${name}`)?.amount;
  const counts: [name: string, counted: number | undefined, least: number, most?: number][] = [
    ['model-calls', allowed.filter(({ kind }) => kind === 'LLM').length, modelCalls],
    ['tool-calls', allowed.filter(({ kind }) => kind !== 'LLM').length, toolCalls, Number.POSITIVE_INFINITY],
    ['budget-calls', spent('requests'), modelCalls],
    ['budget-tools', spent('toolcalls'), toolCalls],
  ];
  for (const [name, counted, least, most = least] of counts)
    if (counted !== undefined && (counted < least || counted > most))
      yield found(`miscounted-${name}`, undefined, `${counted}, but ${least} to ${most} are right`);
}

function* leftovers(story: Story): Generator<Violation> {
  const { metrics = {}, openJobs = [] } = story.run.books ?? {};
  // Under a control plane, the run does not wait for the reservations of open jobs to end.
  const allowed: Record<string, number> = story.run.hasControl ? { open_reservations: openJobs.length } : {};
  for (const name of OPEN.filter((each) => (metrics[`flyball_${each}`] ?? 0) > (allowed[each] ?? 0)))
    yield found('left-open', undefined, name);
  for (const { message, at } of story.all('logged'))
    if (
      !(
        /owners of shared limits are unavailable|not connected/.test(message) &&
        story.has(['control-lost'], 0, at)
      )
    )
      yield found('error-logged', undefined, message);
}

const CHECKS = [
  forbiddenPasses,
  unapprovedPasses,
  failedWithdrawals,
  exceededLimits,
  exceededCeilings,
  earlyCeilings,
  unendedCalls,
  groundlessOverruns,
  unendedOverruns,
  longHolds,
  wrongAnswers,
  wrongSettlements,
  wrongCounts,
  ...RECOUNTS,
  leftovers,
  groundlessDenials,
  unexplainedDenials,
  uselessWaits,
  wrongTexts,
];

export function judge(run: Run): Violation[] {
  const story = new Story(run);
  return CHECKS.flatMap((check) => [...check(story)]);
}
