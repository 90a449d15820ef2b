// Checks a run against the documented guarantees. It shares no code with the sidecar. Where two sets of rules may
// apply, as while a change propagates, the sidecar may follow either.

import { earlyCeilings, exceededCeilings } from './ceilings.ts';
import {
  type Call,
  type Denial,
  isModelCall,
  type Limit,
  type Rules,
  type Run,
  type Seen,
  START_MS,
  type Subject,
  type ToolUse,
  UPSTREAMS,
} from './model.ts';
import { RECOUNTS } from './recount.ts';
import {
  amountOf,
  between,
  enforced,
  guards,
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
  isJob,
  type Moment,
  membersOf,
  type Of,
  type Pass,
  Story,
  type Trip,
  type Violation,
} from './story.ts';

/** Tolerance for timing: waits are polled, and a stop lets the current stream event finish. */
const POLL_MS = 250;

const nounOf = (call: Call): string => (membersOf(call).length > 1 ? 'batch' : 'call');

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

function isAbout(subject: Subject | undefined, call: Call, use: ToolUse): boolean {
  const { agent, user, tool, amount } = subject ?? {};
  return agent === call.agent && user === call.user && tool === use.tool && amount === use.amount;
}

const isAt = (subject: Subject | undefined, call: Call): boolean =>
  subject?.upstream === (isModelCall(call) ? undefined : UPSTREAMS[call.via]);

/** An approval in a model's response also covers the call that the agent then sends. */
function* unapprovedPasses(story: Story): Generator<Violation> {
  const answers = story.all('approve', 'deny').filter(({ outcome }) => outcome === 'done');
  const spent = new Set<string>();
  for (const pass of story.passes) {
    const { trip, use, moment } = pass;
    if (use === undefined || !rulesFor(story, pass).every((rules) => needsYes(rules, use))) continue;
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

/** The units that count calls, for which the judge knows each call's cost. */
const COUNTED = ['Requests', 'ToolCalls', 'Concurrency'];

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
    (isInAnswer === isModelCall(call) && all.some((rules) => call.uses.some((use) => needsYes(rules, use))));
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
  // docs/explanation/guarantees.md: a reply of an owner is awaited for 2 s, also at the end of a hold.
  // docs/explanation/limits.md#hold-times: and again for a cheaper model.
  const replies = isModelCall(call) && rules.includes('cheaperModels') ? 2 : 1;
  // docs/explanation/guarantees.md#the-first-seconds: under a budget, a call may wait for the allowance.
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

// 4. Every denial has a cause that its numbers explain. A lone caller that honours the retry delay is allowed.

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

function* groundlessDenials(story: Story): Generator<Violation> {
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

function* unexplainedDenials(story: Story): Generator<Violation> {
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
  else if (showsRoom && !isBehind) yield found('denial-shows-room', trip, shown);
  else if (isBehind && others.length === 0) yield found('denial-invents-queue', trip, shown);
}

function* uselessWaits(story: Story): Generator<Violation> {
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

const CHECKS = [
  forbiddenPasses,
  unapprovedPasses,
  failedWithdrawals,
  exceededLimits,
  exceededCeilings,
  earlyCeilings,
  unendedCalls,
  longHolds,
  wrongAnswers,
  wrongSettlements,
  wrongCounts,
  ...RECOUNTS,
  leftovers,
  groundlessDenials,
  unexplainedDenials,
  uselessWaits,
];

export function judge(run: Run): Violation[] {
  const story = new Story(run);
  return CHECKS.flatMap((check) => [...check(story)]);
}
