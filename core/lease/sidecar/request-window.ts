// Keeps a flood in its own sidecar. Of the reserve requests for the same buckets, only as many wait at the owner as it
// could grant. The others wait here, in fair order. A denial also answers those that the owner would deny too, so the
// owner's work does not grow with the flood.
//
// Invariant: only the owner grants. A request leaves the queue when it is forwarded, denied or cancelled.

import { partyOf, subjectOf } from '../../call/subject.ts';
import { chargeAtOf, knownAtOf } from '../../chain/chain.ts';
import { classOfWait } from '../../denial/retry-after.ts';
import { keyOf, keyText } from '../../key/key.ts';
import { ruleFor } from '../../key/overrides.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { FairQueue, type QueuePosition } from '../../queue/fair-queue.ts';
import { MAX_HELD } from '../../queue/hold-queue.ts';
import { retryJitterMs } from '../../queue/new-call-wait.ts';
import { type Tag, TagTree } from '../../queue/tag-tree.ts';
import type { NewRequest, ReserveReply } from '../protocol/reserve-messages.ts';
import { toFullCall } from '../protocol/shared-call.ts';
import type { SidecarTuning } from './tuning.ts';

type Refusal = Extract<ReserveReply, { kind: 'refused' }>;

/** A reserve request that has no reply yet. `rules` are those that it names. */
export type PendingRequest = {
  readonly id: number;
  readonly wanted: NewRequest;
  readonly rules: readonly LimitRule[];
  readonly sinceMs: number;
};

type Entry = PendingRequest & {
  readonly lane: Lane;
  readonly party: string;
  /** Set while the request waits here. */
  place?: { readonly turn: QueuePosition<Entry>; readonly deadline: Tag<Entry> } | undefined;
  queuedMs: number;
};

/** The requests for one set of buckets. */
type Lane = {
  readonly name: string;
  forwarded: number;
  /** The number of requests of each party, forwarded or queued. */
  readonly parties: Map<string, number>;
  /** The request that was forwarded beyond the window, because its hold had ended. */
  overdue?: Entry | undefined;
};

type Backlog = { readonly turns: FairQueue<Entry>; readonly deadlines: TagTree<Entry> };

export class RequestWindow {
  readonly #tuning: SidecarTuning;
  readonly #forward: (request: PendingRequest) => void;
  readonly #entries = new Map<number, Entry>();
  readonly #lanes = new Map<string, Lane>();
  /** No backlog is empty. */
  readonly #backlogs = new Map<Lane, Backlog>();

  /** `forward` is called for each request that may go to the owner. */
  constructor(tuning: SidecarTuning, forward: (request: PendingRequest) => void) {
    this.#tuning = tuning;
    this.#forward = forward;
  }

  /** When `forwardDue` will next forward a request; Infinity if that takes a reply. */
  get nextDueMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [lane, { turns, deadlines }] of this.#backlogs) {
      if (turns.head !== undefined && this.#fits(turns.head)) return Number.NEGATIVE_INFINITY;
      if (lane.overdue === undefined) nextMs = Math.min(nextMs, deadlines.first?.at ?? nextMs);
    }
    return nextMs;
  }

  /** Forwards the request if its window has room, and queues it otherwise. */
  add(request: PendingRequest): void {
    const lane = this.#lanes.getOrInsertComputed(laneOf(request), (name) => ({
      name,
      forwarded: 0,
      parties: new Map(),
    }));
    const party = partyOf(toFullCall(request.wanted.call));
    const entry = { ...request, lane, party, queuedMs: 0 };
    // The owner divides a limit among parties, so it must learn of each one that waits.
    const isNewParty = !lane.parties.has(party) && lane.forwarded < this.#tuning.maxWindow;
    lane.parties.set(party, (lane.parties.get(party) ?? 0) + 1);
    this.#entries.set(request.id, entry);
    if (isNewParty || (!this.#backlogs.has(lane) && this.#fits(entry))) this.#send(entry, request.sinceMs);
    else this.#enqueue(entry);
  }

  /** Fills the windows. If holds have ended, one of those requests is forwarded too, to get a denial for all of them. */
  forwardDue(nowMs: number): void {
    for (const [lane, { turns, deadlines }] of this.#backlogs) {
      while (turns.head !== undefined && this.#fits(turns.head)) this.#send(turns.head, nowMs);
      if (lane.overdue !== undefined || deadlines.first === undefined || nowMs < deadlines.first.at) continue;
      lane.overdue = deadlines.first.item;
      this.#send(lane.overdue, nowMs);
    }
  }

  /** Removes the answered request. Returns its reply, followed by the denials of queued requests that it implies. */
  answer(reply: ReserveReply, nowMs: number): ReserveReply[] {
    const entry = this.#entries.get(reply.id);
    if (entry === undefined) return [reply];
    const implied = reply.kind === 'refused' ? this.#denyLike(entry, reply, nowMs) : [];
    this.remove(reply.id);
    return [{ ...reply, heldMs: reply.heldMs + entry.queuedMs }, ...implied];
  }

  /** Removes a request, whether it is queued or forwarded. Ignores an unknown id. */
  remove(id: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    const { lane, party } = entry;
    const others = (lane.parties.get(party) ?? 1) - 1;
    if (others > 0) lane.parties.set(party, others);
    else lane.parties.delete(party);
    this.#entries.delete(id);
    if (entry.place === undefined) lane.forwarded -= 1;
    else this.#dequeue(entry, false);
    if (lane.overdue === entry) lane.overdue = undefined;
    if (lane.parties.size === 0) this.#lanes.delete(lane.name);
  }

  /** The window is one more than could be granted, so that the owner denies at once what would wait too long. */
  #fits({ lane, rules, wanted }: Entry): boolean {
    const { minWindow, maxWindow } = this.#tuning;
    if (lane.forwarded < minWindow) return true;
    return lane.forwarded < maxWindow && rules.every((rule) => lane.forwarded <= grantableOf(rule, wanted));
  }

  #send(entry: Entry, nowMs: number): void {
    this.#dequeue(entry, true);
    entry.queuedMs = nowMs - entry.sinceMs;
    entry.lane.forwarded += 1;
    this.#forward(entry);
  }

  #enqueue(entry: Entry): void {
    const { id: order, lane, wanted, sinceMs } = entry;
    const { turns, deadlines } = this.#backlogs.getOrInsertComputed(lane, () => ({
      turns: new FairQueue(),
      deadlines: new TagTree(),
    }));
    const subject = subjectOf(toFullCall(wanted.call));
    // As in a full hold queue, only a call that would be served early may still wait.
    const isFull = turns.length + turns.amountBefore(subject, 1) >= 2 * MAX_HELD;
    const queued = isFull ? { ...entry, wanted: { ...wanted, maxHoldMs: 0 } } : entry;
    this.#entries.set(order, queued);
    queued.place = {
      turn: turns.join(queued, { subject, weight: 1, amount: 1, order, isReturning: false }),
      deadline: deadlines.add(queued, { at: sinceMs + queued.wanted.maxHoldMs, order }),
    };
  }

  #dequeue(entry: Entry, hadTurn: boolean): void {
    const backlog = this.#backlogs.get(entry.lane);
    if (backlog === undefined || entry.place === undefined) return;
    backlog.turns.leave(entry.place.turn, hadTurn);
    backlog.deadlines.remove(entry.place.deadline);
    entry.place = undefined;
    if (backlog.turns.length === 0) this.#backlogs.delete(entry.lane);
  }

  /** Denies the queued requests that need at least as much as the refused one, and cannot wait much longer. */
  #denyLike(refused: Entry, refusal: Refusal, nowMs: number): Refusal[] {
    if (refusal.waitMs === 0) return [];
    const untilMs = Math.max(nowMs, deadlineOf(refused)) + this.#tuning.denyAheadMs;
    const denied = (this.#backlogs.get(refused.lane)?.deadlines.upTo(untilMs) ?? []).filter(
      (entry) => isAsLarge(entry, refused) && (deadlineOf(entry) <= nowMs || isSameCaller(entry, refused)),
    );
    for (const { id } of denied) this.remove(id);
    return denied.map((entry, at) => toRefusalBehind(refusal, entry, at + 1, nowMs));
  }
}

/** Requests share a lane only if they would wait in the same queues at the owner. */
function laneOf({ rules, wanted }: PendingRequest): string {
  const call = toFullCall(wanted.call);
  const bucketOf = (rule: LimitRule): string =>
    `${rule.id}\n${keyText(keyOf(rule, call))}\n${rule.unit === 'Sessions' ? call.session : ''}`;
  return rules.map((rule) => (unitsOf(rule, wanted) > 0 ? bucketOf(rule) : '')).join('\n');
}

function unitsOf(rule: LimitRule, { cost, sums }: NewRequest): number {
  return sums?.[rule.id] ?? cost[chargeAtOf(rule)] ?? 0;
}

function shapeOf(rule: LimitRule, { call }: NewRequest): LimitRule['shape'] {
  return ruleFor(rule, keyOf(rule, toFullCall(call)).values).shape;
}

function deadlineOf({ sinceMs, wanted }: PendingRequest): number {
  return sinceMs + wanted.maxHoldMs;
}

/** How many requests like this one a full bucket could grant during their hold, if no call ends. */
function grantableOf(rule: LimitRule, wanted: NewRequest): number {
  const units = unitsOf(rule, wanted);
  if (units === 0 || rule.shadow || rule.unit === 'Sessions') return Number.POSITIVE_INFINITY;
  const { capacity, limit, windowMs } = shapeOf(rule, wanted);
  return (capacity + (windowMs === 0 ? 0 : (limit * wanted.maxHoldMs) / windowMs)) / units;
}

/** Compares the known part of the costs too, because the owner may lower the rest with an output cap. */
function isAsLarge({ rules, wanted }: PendingRequest, { wanted: other }: PendingRequest): boolean {
  return rules.every(
    (rule) =>
      unitsOf(rule, wanted) >= unitsOf(rule, other) &&
      (wanted.cost[knownAtOf(rule)] ?? 0) >= (other.cost[knownAtOf(rule)] ?? 0),
  );
}

/** Another caller could get an earlier turn at the owner, or a longer hold. */
function isSameCaller({ wanted: a }: PendingRequest, { wanted: b }: PendingRequest): boolean {
  const isSameHold = a.prefersHold === b.prefersHold && a.hasKnownTimeout === b.hasKnownTimeout;
  return isSameHold && (['agent', 'user', 'session'] as const).every((part) => a.call[part] === b.call[part]);
}

/** The denial of a request that is this many `places` behind the refused one. Each place retries later. */
function toRefusalBehind(refusal: Refusal, request: PendingRequest, places: number, nowMs: number): Refusal {
  const { id, rules, wanted, sinceMs } = request;
  const ruleOf = (ruleId: string | undefined): LimitRule | undefined =>
    rules.find((rule) => rule.id === ruleId);
  const [binding] = refusal.shortfalls;
  const rule = ruleOf(binding?.rule);
  let laterMs = retryJitterMs(wanted.callerHash, refusal.waitMs);
  if (rule?.shape.windowMs === 0) laterMs = (places * refusal.waitMs) / (1 + (binding?.ahead ?? 0));
  else if (rule !== undefined && rule.shape.calendar === undefined)
    laterMs =
      (places * unitsOf(rule, wanted) * rule.shape.windowMs) / Math.max(1, shapeOf(rule, wanted).limit);
  const waitMs = refusal.waitMs + Math.ceil(laterMs);
  const shortfalls = refusal.shortfalls.map((short) => {
    const own = ruleOf(short.rule);
    return { ...short, ...(own && { requested: unitsOf(own, wanted) }), ahead: (short.ahead ?? 0) + places };
  });
  const denyClass = refusal.class === 'THROTTLED' ? classOfWait(waitMs) : refusal.class;
  return { ...refusal, id, heldMs: nowMs - sinceMs, class: denyClass, waitMs, shortfalls };
}
