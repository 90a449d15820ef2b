// The sidecar's client for reserve requests to one shard. Invariants:
// - Each request and its completion take effect once, even if messages are lost or the owner changes.
// - A grant is used only within GRANT_MS of sending the report that the grant replies to.

import {
  type CallCost,
  CEILING,
  createRequestCost,
  IS_UNCERTAIN,
  maxCostOf,
  NOTHING,
} from '../../call/cost.ts';
import {
  type CostVector,
  createCostVector,
  METERED_POSITIONS,
  UNIT_INDEX,
  VECTOR_LENGTH,
} from '../../call/unit.ts';
import { deductWait } from '../../chain/hold-policy.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Priority } from '../../policy/policy.ts';
import {
  type NewRequest,
  type OwnerReply,
  REPORT_BOUNDS,
  type ReserveEnd,
  type ReserveProgress,
  type ReserveReply,
  type ReserveRequest,
  SENT_TOP_UPS,
  SENT_TOP_UPS_WITH_SLOTS,
  type SidecarReport,
  textLengthOf,
} from '../protocol/reserve-messages.ts';
import { GRANT_MS } from '../protocol/safety.ts';
import type { BucketOfCall } from '../protocol/share-messages.ts';
import type { FinalUsage, GrantTally } from './grant-tally.ts';
import { LoadShedder } from './load-shedder.ts';
import { type ExpectedReply, ReportPace } from './report-pace.ts';
import { type PendingRequest, RequestWindow } from './request-window.ts';
import type { ShareHolder } from './share-holder.ts';
import { SIDECAR_TUNING, type SidecarTuning } from './tuning.ts';

/** A forwarded request. Its `id` stays the same when it is resent under a new number. */
type SentRequest = PendingRequest & {
  /** The request in its wire form. It is rebuilt for each new owner. */
  request: ReserveRequest;
  isGranted: boolean;
  /** When the request was last sent. */
  sentMs: number;
  /** The amounts charged by earlier owners, which cannot be refunded. */
  charged: CostVector | undefined;
  /** The call's final usage. Set if the call ended before the new owner acknowledged it as running. */
  over: FinalUsage | undefined;
  /** Set once the call is granted under a budget. */
  tally?: GrantTally | undefined;
};

/**
 * A pending call completion. `isUrgent` is true if the completion frees or charges units. Other completions wait for
 * the next report.
 */
type OpenEnd = {
  readonly open: SentRequest;
  readonly isUrgent: boolean;
  /** Whether the owner has granted the call a concurrency slot, which a Critical call may be waiting for. */
  freesSlot: boolean;
  readonly over: FinalUsage;
  readonly end: ReserveEnd;
  sentMs: number;
  isCounted?: boolean;
};

/** Marks an item that is unsent, or must be resent immediately. */
const DUE = Number.NEGATIVE_INFINITY;

/** The reserve requests of one sidecar to one shard. */
export class ReserveClient {
  readonly #shard: number;
  readonly #shares: ShareHolder | undefined;
  readonly #tuning: SidecarTuning;
  #epoch = 0;
  #session = 0;
  #seq = 0;
  #nextId = 1;
  #nextNumber = 1;
  /** The highest request number sent so far. */
  #lastSent = 0;
  readonly #open = new Map<number, SentRequest>();
  /** The same requests, keyed by the number that is sent to the owner, in ascending order. */
  readonly #byNumber = new Map<number, SentRequest>();
  /** The requests that have no reply yet, ascending. */
  readonly #waiting = new Map<number, SentRequest>();
  readonly #ends = new Map<number, OpenEnd>();
  readonly #progress = new Map<number, ReserveProgress>();
  /** The send time of each report. An entry is kept as long as a reply to that report could still be valid. */
  readonly #sentMs = new Map<number, number>();
  #lastReportMs = DUE;
  readonly #pace: ReportPace;
  readonly #shedder: LoadShedder;
  readonly #window: RequestWindow;
  /** The requests that received a reply since the last report, and the deadline for acknowledging them to the owner. */
  readonly #decided: number[] = [];
  #decidedDueMs = Number.POSITIVE_INFINITY;

  /** `shares` are this sidecar's shares in the same shard. */
  constructor(shard: number, shares?: ShareHolder) {
    this.#shard = shard;
    this.#shares = shares;
    this.#tuning = shares?.tuning ?? SIDECAR_TUNING;
    this.#pace = new ReportPace(this.#tuning);
    this.#shedder = new LoadShedder(this.#tuning);
    this.#window = new RequestWindow(this.#tuning, ({ id, wanted, rules, sinceMs }) =>
      this.#add({ id, wanted, rules, sinceMs, charged: undefined, over: undefined }, false),
    );
  }

  /** The sidecar's priority, which determines how soon it yields to others at an overloaded owner. */
  set priority(priority: Priority) {
    this.#shedder.priority = priority;
  }

  /** Whether the sidecar lets its shares expire, because the owner is overloaded. */
  get isShedding(): boolean {
    return !this.#shedder.shares.isClosed;
  }

  /** The number of open requests: those waiting for a reply, plus granted requests that have not ended. */
  get open(): number {
    return this.#open.size;
  }

  /** True if no request is open, and the owner has acknowledged every completion. */
  get isIdle(): boolean {
    return this.#open.size + this.#ends.size === 0;
  }

  /** Queues a reserve request and returns its id. `rules` determine how many may wait at the owner. */
  reserve(wanted: NewRequest, nowMs: number, rules: readonly LimitRule[] = []): number {
    const id = this.#nextId++;
    this.#window.add({ id, wanted, rules, sinceMs: nowMs });
    return id;
  }

  /**
   * Ends a request, even one that has no reply yet. `used` is the call's usage: undefined to charge the reserved
   * amount, or zeros if the call was never sent. Does nothing if the request has already ended or was denied.
   */
  end(id: number, used: CostVector | undefined): void {
    this.#window.remove(id);
    const open = this.#open.get(id);
    if (open === undefined) return;
    open.tally?.ended(used);
    // Defer the completion until the new owner knows the call. Otherwise the owner would drop it, along with any usage
    // beyond the reservation.
    if (open.request.isRunning && !open.isGranted) {
      open.over = { used };
      return;
    }
    this.#drop(open);
    // The request was never sent, so do not queue a completion. Such completions would pile up while the owner is
    // unavailable.
    if (open.request.id > this.#lastSent) return;
    this.#queueEnd(open, used);
  }

  /** Reports what a running call has used so far, and what to keep reserved for it. */
  reportProgress(id: number, usedSoFar: CostVector, held: CostVector): void {
    const open = this.#open.get(id);
    open?.tally?.reportProgress(usedSoFar);
    if (open?.isGranted !== true) return;
    this.#progress.set(open.request.id, {
      id: open.request.id,
      usedSoFar: beyond(usedSoFar, open.charged) ?? usedSoFar,
      held: beyond(held, open.charged),
    });
  }

  /**
   * Applies a message from the owner. Returns the replies for callers, using the ids that `reserve` returned. If a
   * grant has expired, its request is sent again and no reply is returned for it.
   */
  applyReply(reply: OwnerReply, nowMs: number): readonly ReserveReply[] {
    const isOlder = reply.epoch === this.#epoch ? reply.session < this.#session : reply.epoch < this.#epoch;
    // Ignore an earlier owner, because the new one may have granted the same units.
    if (isOlder) return [];
    const sentMs = this.#pace.acknowledged(reply.inReplyTo, nowMs);
    this.#shares?.ownerReplied();
    if (reply.epoch !== this.#epoch || reply.session !== this.#session) {
      this.#pace.adopted(nowMs);
      this.#adopt(reply, nowMs);
      return [];
    }
    for (const id of reply.ended) this.#ends.delete(id);
    this.#applyShareReplies(reply, sentMs, nowMs);
    return reply.reserveReplies
      .flatMap((reserveReply) => this.#applyReserveReply(reserveReply, nowMs) ?? [])
      .flatMap((answer) => this.#window.answer(answer, nowMs));
  }

  /** `sentMs` is when the oldest acknowledged report was sent, if that is known. */
  #applyShareReplies(reply: OwnerReply, sentMs: number | undefined, nowMs: number): void {
    if (sentMs !== undefined) this.#shedder.replied(sentMs, nowMs);
    // A reply that is this late would only postpone the fallback. So would one that overtakes such a reply.
    const isLate = nowMs >= (sentMs ?? this.#pace.unanswered[0]?.atMs ?? nowMs) + GRANT_MS;
    const prefersFallback = this.isShedding || (isLate && !this.#shedder.isLastResort);
    this.#shares?.applyReplies(prefersFallback ? this.#shares.essentialOf(reply, nowMs) : reply, nowMs);
  }

  /** Consumes the report to send now; undefined if none is due. `revision` is the active policy revision. */
  takeReport(revision: number, nowMs: number): SidecarReport | undefined {
    this.#window.forwardDue(nowMs);
    this.#shedder.isLastResort = this.#shares?.isFallbackCostly(nowMs) === true;
    this.#shedder.waited(this.#pace.unanswered, nowMs);
    return nowMs < this.nextReportMs ? undefined : this.#buildReport(revision, false, nowMs);
  }

  /**
   * Closes all shares, and returns the sidecar's last report. It repeats everything that is unacknowledged, and its
   * totals include all calls, so any later owner can apply it. Every call must have ended.
   */
  takeLastReport(revision: number, nowMs: number): SidecarReport {
    for (const open of this.#waiting.values())
      if (open.over !== undefined) this.#queueEnd(open, open.over.used);
    this.repeat();
    return this.#buildReport(revision, true, nowMs);
  }

  #buildReport(revision: number, leaving: boolean, nowMs: number): SidecarReport {
    this.#seq += 1;
    for (const [seq, sentMs] of this.#sentMs) if (sentMs + GRANT_MS <= nowMs) this.#sentMs.delete(seq);
    this.#sentMs.set(this.#seq, nowMs);
    this.#lastReportMs = nowMs;
    // Order matters: taking the completions adds their calls to the totals of the shares.
    const ends = this.#takeEnds(nowMs);
    if (leaving) this.#shares?.leave(nowMs);
    const { equalAllowances = [], shares = [], slotShares } = this.#shares?.takeReports(nowMs) ?? {};
    const progress = this.#takeProgress(slotShares !== undefined);
    const decided = this.#decided.splice(0, REPORT_BOUNDS.decided);
    this.#decidedDueMs = this.#decided.length === 0 ? Number.POSITIVE_INFINITY : DUE;
    // A report that frees a slot may be early, and must not let new requests skip their pause.
    const due = nowMs < this.#pausedUntilMs ? [] : [...this.#dueRequests(nowMs)];
    const expected = this.#expectedReply(shares, [ends, equalAllowances, slotShares]);
    // An expired grant blocks its units until the owner has read another report. So new calls wait until the reply to
    // this report shows that the owner has caught up.
    const isProbe = expected !== 'nothing' && this.#pace.isTooLateForGrants(nowMs);
    const sendable = isProbe ? due.filter(({ request }) => request.isRunning) : due;
    this.#pace.sent(this.#seq, expected, nowMs);
    const reserveRequests = this.#takeDue(sendable, REPORT_BOUNDS.reserveRequests, nowMs).map(
      ({ request, sinceMs }) => deductWait(request, nowMs - sinceMs),
    );
    this.#lastSent = Math.max(this.#lastSent, reserveRequests.at(-1)?.id ?? 0);
    return {
      shard: this.#shard,
      epoch: this.#epoch,
      session: this.#session,
      seq: this.#seq,
      revision,
      decided,
      endedBelow: Math.min(firstOf(this.#byNumber)?.request.id ?? this.#nextNumber, ...this.#ends.keys()),
      reserveRequests,
      ends,
      progress,
      equalAllowances,
      shares,
      ...(slotShares && { slotShares }),
      ...this.#shedder.reportDelay(nowMs),
      // Requests for calls that were already running are sent first.
      hasReportedRunning: firstOf(this.#waiting)?.request.isRunning !== true,
      leaving,
    };
  }

  /** `acknowledged` are the report's other lists whose entries the owner answers at once. */
  #expectedReply(
    shares: readonly unknown[],
    acknowledged: readonly (readonly unknown[] | undefined)[],
  ): ExpectedReply {
    // Before the first reply it is unknown whether the owner leases shares.
    const isFirst = this.#epoch === 0 && this.#shares !== undefined;
    if (shares.length > 0 || isFirst) return 'lease';
    return acknowledged.some((list = []) => list.length > 0) ? 'acknowledgement' : 'nothing';
  }

  /** Returns at most `most` items that are due, and marks them as sent. */
  #takeDue<Item extends { sentMs: number }>(items: Iterable<Item>, most: number, nowMs: number): Item[] {
    const due = [...items].filter(({ sentMs }) => sentMs + this.#tuning.retryMs <= nowMs).slice(0, most);
    for (const item of due) item.sentMs = nowMs;
    return due;
  }

  /**
   * Returns the completions for the next report. A completion that is counted in a share's totals is repeated in every
   * report (see `GrantTally`).
   */
  #takeEnds(nowMs: number): ReserveEnd[] {
    if (this.#ends.size === 0) return [];
    const all = [...this.#ends.values()];
    const counted = all.filter(({ isCounted }) => isCounted);
    const others = all.filter(({ isCounted }) => !isCounted);
    const ends = [...counted, ...this.#takeDue(others, REPORT_BOUNDS.ends - counted.length, nowMs)];
    for (const end of ends) {
      end.sentMs = nowMs;
      end.isCounted = end.open.tally !== undefined;
      end.open.tally?.sendEnd(end.over, end.end.used, nowMs);
    }
    return ends.map(({ end }) => end);
  }

  #takeProgress(hasSlotShares: boolean): ReserveProgress[] {
    const most = hasSlotShares ? SENT_TOP_UPS_WITH_SLOTS : SENT_TOP_UPS;
    const progress = [...this.#progress.values()].slice(0, most);
    for (const { id } of progress) this.#progress.delete(id);
    return progress;
  }

  /** The due requests, up to the size limit of one report. */
  *#dueRequests(nowMs: number): Iterable<SentRequest> {
    let length = 0;
    for (const open of this.#waiting.values()) {
      if (open.sentMs + this.#tuning.retryMs > nowMs) continue;
      length += textLengthOf(open.wanted);
      if (length > REPORT_BOUNDS.text && length > textLengthOf(open.wanted)) return;
      yield open;
    }
  }

  /** When the next report is due; Infinity if there is nothing to report. */
  get nextReportMs(): number {
    // A freed slot is reported even during a pause, because its next call may be Critical.
    if (this.#hasFreedSlot) return this.#pace.quietUntilMs('Critical');
    const sharesMs = this.#shares?.isReportDue ? this.#shedder.shares.openUntilMs : Number.POSITIVE_INFINITY;
    return Math.max(Math.min(sharesMs, this.#requestsDueMs), this.#pausedUntilMs);
  }

  get #hasFreedSlot(): boolean {
    for (const { freesSlot, sentMs } of this.#ends.values()) if (freesSlot && sentMs === DUE) return true;
    return this.#shares?.isReportDue === true && this.#shares.slots.hasUnreportedReturns;
  }

  get #pausedUntilMs(): number {
    const { requests, priority } = this.#shedder;
    return Math.max(requests.openUntilMs, this.#pace.quietUntilMs(priority));
  }

  /** When requests, completions or acknowledgements need a report. */
  get #requestsDueMs(): number {
    const { runningHeartbeatMs, waitingHeartbeatMs, retryMs } = this.#tuning;
    let nextMs = Math.min(
      this.#decidedDueMs,
      this.#window.nextDueMs,
      this.#open.size > 0 ? this.#lastReportMs + runningHeartbeatMs : Number.POSITIVE_INFINITY,
      this.#waiting.size > 0 ? this.#lastReportMs + waitingHeartbeatMs : Number.POSITIVE_INFINITY,
    );
    for (const { sentMs } of this.#waiting.values()) nextMs = Math.min(nextMs, sentMs + retryMs);
    for (const { sentMs, isUrgent } of this.#ends.values())
      nextMs = Math.min(nextMs, (isUrgent ? sentMs : this.#lastReportMs) + retryMs);
    return nextMs;
  }

  /** Call this on a new stream to the owner. Sends a report immediately, with everything that is unanswered. */
  repeat(): void {
    this.#pace.reset();
    this.#shedder.endPauses();
    this.#decidedDueMs = DUE;
    for (const open of this.#waiting.values()) open.sentMs = DUE;
    for (const end of this.#ends.values()) end.sentMs = DUE;
  }

  /**
   * Call this after the machine resumes from suspend. Any grant that replies to a report from before the suspend is
   * treated as expired.
   */
  resumeAfterSuspend(): void {
    this.#sentMs.clear();
  }

  #queueEnd(open: SentRequest, used: CostVector | undefined, wasGranted = open.isGranted): void {
    const isUrgent = !open.isGranted || this.#shares?.canWait(open.wanted, used) !== true;
    const end = { id: open.request.id, used: beyond(used, open.charged) };
    const freesSlot = wasGranted && needsSlot(open);
    this.#ends.set(end.id, { open, over: { used }, end, sentMs: DUE, isUrgent, freesSlot });
  }

  #add(
    known: Pick<SentRequest, keyof PendingRequest | 'charged' | 'over' | 'tally'>,
    isRunning: boolean,
  ): void {
    const { id, wanted } = known;
    const cost = isRunning ? toRunningCost(wanted.cost, known.charged) : wanted.cost;
    const request = {
      ...wanted,
      cost,
      sums: isRunning ? undefined : wanted.sums,
      isRunning,
      id: this.#nextNumber++,
    };
    const open: SentRequest = { ...known, request, isGranted: false, sentMs: DUE };
    this.#open.set(id, open);
    this.#byNumber.set(request.id, open);
    this.#waiting.set(request.id, open);
  }

  #drop({ id, request }: SentRequest): void {
    this.#open.delete(id);
    this.#byNumber.delete(request.id);
    this.#waiting.delete(request.id);
    this.#progress.delete(request.id);
  }

  /** A grant for a request that has ended blocks its slot until the owner learns of that. */
  #hurryIfCancelled(number: number): void {
    const end = this.#ends.get(number);
    if (end !== undefined) end.freesSlot = needsSlot(end.open);
  }

  #applyReserveReply(reserveReply: ReserveReply, nowMs: number): ReserveReply | undefined {
    if (reserveReply.kind === 'granted') this.#hurryIfCancelled(reserveReply.id);
    const open = this.#waiting.get(reserveReply.id);
    if (open === undefined) return undefined;
    const { id, wanted, request } = open;
    if (reserveReply.kind === 'refused') {
      this.#drop(open);
      this.#decided.push(request.id);
      // If the call is already running, it continues without being counted.
      return request.isRunning ? undefined : { ...reserveReply, id };
    }
    const isValid = nowMs < (this.#sentMs.get(reserveReply.asOf) ?? DUE) + GRANT_MS;
    // The owner may have given this grant's capacity to others. Using it could exceed the burst.
    if (!isValid && !request.isRunning) {
      this.#drop(open);
      this.#queueEnd(open, createCostVector(), true);
      this.#add(open, false);
      return undefined;
    }
    const { acknowledgeMs, acknowledgeSmallMs } = this.#tuning;
    const waitMs = this.#shares?.canWait(wanted, undefined) ? acknowledgeSmallMs : acknowledgeMs;
    this.#decidedDueMs = Math.min(this.#decidedDueMs, nowMs + waitMs);
    this.#decided.push(request.id);
    this.#waiting.delete(request.id);
    open.isGranted = true;
    if (!request.isRunning) open.tally = this.#shares?.tallyOf(wanted, reserveReply.limits, nowMs);
    if (open.over !== undefined) this.end(id, open.over.used);
    return request.isRunning ? undefined : { ...reserveReply, id };
  }

  /**
   * Switches to a new owner or session, which has no record of the requests. Existing reservations remain charged, so
   * the new owner is sent only the calls' concurrency slots and any usage beyond their reservations.
   */
  #adopt({ epoch, session, leasesSlots }: OwnerReply, nowMs: number): void {
    this.#epoch = epoch;
    this.#session = session;
    this.#shedder.session = session;
    this.#shedder.endPauses();
    this.#decidedDueMs = DUE;
    this.#shares?.adopt();
    const opens = [...this.#open.values()];
    const ends = [...this.#ends.values()];
    for (const known of [this.#open, this.#byNumber, this.#waiting, this.#ends, this.#progress, this.#sentMs])
      known.clear();
    this.#shares?.slots.adopt(leasesSlots ? undefined : (of) => this.#reportRunning(of, nowMs));
    const over = ends.map((end) => ({ ...end.open, over: end.over }));
    const known = [...over, ...opens].map((open) => ({ ...open, charged: chargedOf(open) }));
    known.sort((a, b) => Number(b.charged !== undefined) - Number(a.charged !== undefined));
    for (const open of known) {
      const continues = open.over === undefined || hasMore(open.over, open.charged);
      open.tally?.changeOwner(open.over, continues, nowMs);
      if (open.charged === undefined && continues) this.#shares?.openFor(open.wanted, nowMs);
      if (continues) this.#add(open, open.charged !== undefined);
    }
  }

  /** See `ReportRunning`. */
  #reportRunning({ rule, call }: BucketOfCall, nowMs: number): () => void {
    const id = this.#nextId++;
    const cost = createRequestCost();
    const wanted: NewRequest = {
      rules: [rule],
      call,
      cost,
      metering: 'complete',
      maxHoldMs: 0,
      callerHash: 0,
    };
    this.#add({ id, wanted, rules: [], sinceMs: nowMs, charged: createCostVector(), over: undefined }, true);
    return () => this.end(id, undefined);
  }
}

function needsSlot({ rules }: SentRequest): boolean {
  return rules.some(({ unit }) => unit === 'Concurrency');
}

/** Whether any owner has granted the call. */
function isRunning({ isGranted, request }: SentRequest): boolean {
  return isGranted || request.isRunning;
}

/** The amounts that owners have charged for a call so far. */
function chargedOf(open: SentRequest): CostVector | undefined {
  return isRunning(open)
    ? (open.charged ?? createCostVector().map((_, at) => open.wanted.cost[at] as number))
    : undefined;
}

/** What a new owner must know of a running call that was already `charged`: its slot, and its margins. */
function toRunningCost(cost: CallCost, charged: CostVector = []): CallCost {
  return Array.from(cost, (amount, at) => {
    const unit = at % VECTOR_LENGTH;
    if (at === IS_UNCERTAIN || (at < NOTHING && unit === UNIT_INDEX.Concurrency)) return amount;
    const isMargin = at === CEILING + unit && METERED_POSITIONS.includes(unit);
    return isMargin ? Math.max(0, maxCostOf(cost, unit) - (charged[unit] ?? 0)) : 0;
  });
}

/** Whether a finished call used more than earlier owners charged. False for a call that never ran. */
function hasMore({ used }: FinalUsage, charged: CostVector | undefined): boolean {
  return charged !== undefined && beyond(used, charged)?.some((amount) => amount > 0) === true;
}

/** The usage in excess of the earlier owners' charges. */
function beyond(used: CostVector | undefined, charged: CostVector | undefined): CostVector | undefined {
  return charged === undefined
    ? used
    : charged.map((amount, unit) => Math.max(0, (used?.[unit] || 0) - amount));
}

function firstOf<Item>(items: ReadonlyMap<number, Item>): Item | undefined {
  const [first] = items.values();
  return first;
}
