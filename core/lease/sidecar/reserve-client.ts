// What one sidecar asks of one shard, whoever owns it at the time. Calls ask and end; this file sees that the owner hears of
// each once, although messages are lost and owners change, and that a grant is used soon or not at all.

import { type CallCost, NOTHING } from '../../call/cost.ts';
import { type CostVector, createCostVector, UNIT_INDEX, VECTOR_LENGTH } from '../../call/unit.ts';
import { GRANT_MS, LEASE_MS } from '../protocol/clocks.ts';
import {
  type Answer,
  type Ask,
  afterWait,
  type End,
  REPORT_BOUNDS,
  type Reply,
  type Report,
  SENT_TOP_UPS,
  type TopUp,
  textLengthOf,
} from '../protocol/reserve-messages.ts';
import { ReportPace } from './report-pace.ts';
import type { ShareHolder } from './share-holder.ts';

/** What a call asks for. */
export type Wanted = Omit<Ask, 'id' | 'isRunning'>;

/** What is not answered or acknowledged after this time is said again. */
const REPEAT_MS = 1_000;

/**
 * While an ask waits for its answer the owner hears of the sidecar this often, because what it grants is good only for a time
 * after the newest report that it has seen.
 */
const WAITING_MS = 250;

/** While calls are open the owner hears of the sidecar this often. */
const OPEN_MS = 1_000;

/** So long after a decision the owner knows of it: until then the grant takes room in its bucket. */
const DECIDED_MS = 100;
/** The same where that is little room. */
const LITTLE_DECIDED_MS = 300;

type OpenAsk = {
  /** How the call knows it. */
  readonly id: number;
  readonly wanted: Wanted;
  /** When the call asked: its hold counts from then, however often and wherever it is asked. */
  readonly sinceMs: number;
  /** As it is sent. Another owner is sent another one. */
  ask: Ask;
  isGranted: boolean;
  /** When it was sent last. */
  sentMs: number;
  /** What earlier owners have charged for good. */
  charged: CostVector | undefined;
  /** The call is over, and the owner must hear first that it ran. */
  over: Over | undefined;
};

/** What a call used in all; undefined = as reserved. */
type Over = { readonly used: CostVector | undefined };

/** `isUrgent`: it frees or costs something. Others go with the next report. */
type OpenEnd = {
  readonly open: OpenAsk;
  readonly isUrgent: boolean;
  readonly over: Over;
  readonly end: End;
  sentMs: number;
};

/** Not sent yet, or to be sent again at once. */
const DUE = Number.NEGATIVE_INFINITY;

/** The asks of one sidecar to one shard. Time is an argument: whole monotonic milliseconds. */
export class ReserveClient {
  readonly #shard: number;
  readonly #shares: ShareHolder | undefined;
  #epoch = 0;
  #session = 0;
  #seq = 0;
  #nextId = 1;
  #nextNumber = 1;
  /** No owner has heard of asks with higher numbers. */
  #lastSent = 0;
  readonly #open = new Map<number, OpenAsk>();
  /** The same by the number that the owner knows, ascending. */
  readonly #byNumber = new Map<number, OpenAsk>();
  /** Those that have no answer yet, ascending. */
  readonly #waiting = new Map<number, OpenAsk>();
  readonly #ends = new Map<number, OpenEnd>();
  readonly #topUps = new Map<number, TopUp>();
  /** When reports were sent, as long as what answers them could be good. */
  readonly #sentMs = new Map<number, number>();
  #lastReportMs = DUE;
  readonly #pace = new ReportPace();
  /** Answered since the last report, and when the owner must hear of them. */
  readonly #decided: number[] = [];
  #decidedDueMs = Number.POSITIVE_INFINITY;
  #isLeaving = false;

  /** `shares`: what the owner of the shard gives to this sidecar. */
  constructor(shard: number, shares?: ShareHolder) {
    this.#shard = shard;
    this.#shares = shares;
  }

  /** Asks that have no answer yet, and calls that go on with what they were granted. */
  get open(): number {
    return this.#open.size;
  }

  /** A call asks for limits. The number names it from now on. */
  ask(wanted: Wanted, nowMs: number): number {
    const id = this.#nextId++;
    this.#add({ id, wanted, sinceMs: nowMs, charged: undefined, over: undefined }, false);
    return id;
  }

  /**
   * The call is over: what it used; undefined = as reserved; zeros for one that was never sent. Also for one that has no answer
   * yet. Ending what is over, or was refused, does nothing.
   */
  end(id: number, used: CostVector | undefined): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    if (open.ask.isRunning && !open.isGranted) {
      open.over = { used };
      return;
    }
    this.#drop(open);
    // Without an owner these would pile up.
    if (open.ask.id > this.#lastSent) return;
    const isUrgent = !open.isGranted || this.#shares?.canWait(open.wanted, used) !== true;
    const end = { id: open.ask.id, used: beyond(used, open.charged) };
    this.#ends.set(end.id, { open, over: { used }, end, sentMs: DUE, isUrgent });
  }

  /** What the call has used so far, and what it is to hold. */
  topUp(id: number, usedSoFar: CostVector, held: CostVector): void {
    const open = this.#open.get(id);
    if (open?.isGranted !== true) return;
    this.#topUps.set(open.ask.id, {
      id: open.ask.id,
      usedSoFar: beyond(usedSoFar, open.charged) ?? usedSoFar,
      held: beyond(held, open.charged),
    });
  }

  /**
   * Takes a reply. Returns the answers that count, with the numbers that calls know. A grant that came too late does not: it is
   * asked for anew.
   */
  take(reply: Reply, nowMs: number): readonly Answer[] {
    const isOlder = reply.epoch === this.#epoch ? reply.session < this.#session : reply.epoch < this.#epoch;
    if (isOlder) return [];
    this.#pace.answered(reply.inReplyTo, nowMs);
    this.#shares?.follow(reply.spreads, nowMs);
    if (reply.epoch !== this.#epoch || reply.session !== this.#session) {
      this.#pace.adopted(nowMs);
      this.#adopt(reply);
      return [];
    }
    for (const id of reply.ended) this.#ends.delete(id);
    this.#shares?.take(reply, nowMs);
    return reply.answers.flatMap((answer) => this.#answered(answer, nowMs) ?? []);
  }

  /** The report that must be sent now; undefined when there is nothing to say. `revision`: of the policies in force. */
  takeReport(revision: number, nowMs: number): Report | undefined {
    if (nowMs < this.nextReportMs) return undefined;
    this.#seq += 1;
    for (const [seq, sentMs] of this.#sentMs) if (sentMs + LEASE_MS <= nowMs) this.#sentMs.delete(seq);
    this.#sentMs.set(this.#seq, nowMs);
    this.#lastReportMs = nowMs;
    const topUps = [...this.#topUps.values()].slice(0, SENT_TOP_UPS);
    for (const { id } of topUps) this.#topUps.delete(id);
    const decided = this.#decided.splice(0, REPORT_BOUNDS.decided);
    this.#decidedDueMs = this.#decided.length === 0 ? Number.POSITIVE_INFINITY : DUE;
    const { equalParts = [], shares = [] } = this.#shares?.takeReports(nowMs) ?? {};
    // Until an owner was heard it is not known whether it gives shares.
    const isFirst = this.#epoch === 0 && this.#shares !== undefined;
    this.#pace.sent(this.#seq, shares.length > 0 || isFirst, nowMs);
    const asks = takeDue(this.#dueAsks(nowMs), REPORT_BOUNDS.asks, nowMs).map(({ ask, sinceMs }) =>
      afterWait(ask, nowMs - sinceMs),
    );
    this.#lastSent = Math.max(this.#lastSent, asks.at(-1)?.id ?? 0);
    return {
      shard: this.#shard,
      epoch: this.#epoch,
      session: this.#session,
      seq: this.#seq,
      revision,
      decided,
      endedBelow: Math.min(firstOf(this.#byNumber)?.ask.id ?? this.#nextNumber, ...this.#ends.keys()),
      asks,
      ends: takeDue(this.#ends.values(), REPORT_BOUNDS.ends, nowMs).map(({ end }) => end),
      topUps,
      leases: [],
      equalParts,
      shares,
      // Calls that ran before are the first to be asked for.
      toldRunning: firstOf(this.#waiting)?.ask.isRunning !== true,
      leaving: this.#isLeaving,
    };
  }

  /** Those that are due, as far as their texts fit one report. */
  *#dueAsks(nowMs: number): Iterable<OpenAsk> {
    let length = 0;
    for (const open of this.#waiting.values()) {
      if (open.sentMs + REPEAT_MS > nowMs) continue;
      length += textLengthOf(open.wanted);
      if (length > REPORT_BOUNDS.text && length > textLengthOf(open.wanted)) return;
      yield open;
    }
  }

  /** When there is something to say at the latest; Infinity for never. */
  get nextReportMs(): number {
    if (this.#shares?.isReportDue) return this.#pace.quietUntilMs;
    const isOpen = this.#open.size > 0;
    let nextMs = Math.min(
      this.#decidedDueMs,
      isOpen ? this.#lastReportMs + OPEN_MS : Number.POSITIVE_INFINITY,
      this.#waiting.size > 0 ? this.#lastReportMs + WAITING_MS : Number.POSITIVE_INFINITY,
    );
    for (const { sentMs } of this.#waiting.values()) nextMs = Math.min(nextMs, sentMs + REPEAT_MS);
    for (const { sentMs, isUrgent } of this.#ends.values())
      nextMs = Math.min(nextMs, (isUrgent ? sentMs : this.#lastReportMs) + REPEAT_MS);
    return Math.max(nextMs, this.#pace.quietUntilMs);
  }

  /** The way to the owner broke, or another one took over: all that was not answered is said again at once, and be it nothing. */
  repeat(): void {
    this.#shares?.doubt();
    this.#pace.reset();
    this.#decidedDueMs = DUE;
    for (const open of this.#waiting.values()) open.sentMs = DUE;
    for (const end of this.#ends.values()) end.sentMs = DUE;
  }

  /** More time has passed than the clock says: nothing that answers an earlier report is good any more. */
  slept(): void {
    this.#sentMs.clear();
  }

  /** The sidecar stops, and every call has ended: the next report says so. */
  leave(): void {
    this.#isLeaving = true;
    this.#pace.reset();
    this.#decidedDueMs = DUE;
  }

  #add(known: Pick<OpenAsk, 'id' | 'wanted' | 'sinceMs' | 'charged' | 'over'>, isRunning: boolean): void {
    const { id, wanted } = known;
    const cost = isRunning ? slotsOf(wanted.cost) : wanted.cost;
    const ask = {
      ...wanted,
      cost,
      sums: isRunning ? undefined : wanted.sums,
      isRunning,
      id: this.#nextNumber++,
    };
    const open: OpenAsk = { ...known, ask, isGranted: false, sentMs: DUE };
    this.#open.set(id, open);
    this.#byNumber.set(ask.id, open);
    this.#waiting.set(ask.id, open);
  }

  #drop({ id, ask }: OpenAsk): void {
    this.#open.delete(id);
    this.#byNumber.delete(ask.id);
    this.#waiting.delete(ask.id);
    this.#topUps.delete(ask.id);
  }

  #answered(answer: Answer, nowMs: number): Answer | undefined {
    const open = this.#waiting.get(answer.id);
    if (open === undefined) return undefined;
    const { id, wanted, sinceMs, ask } = open;
    if (answer.kind === 'refused') {
      this.#drop(open);
      this.#decided.push(ask.id);
      // A call that runs already is not counted then.
      return ask.isRunning ? undefined : { ...answer, id };
    }
    const isGood = nowMs < (this.#sentMs.get(answer.asOf) ?? DUE) + GRANT_MS;
    if (!isGood && !ask.isRunning) {
      this.end(id, createCostVector());
      this.#add({ id, wanted, sinceMs, charged: undefined, over: undefined }, false);
      return undefined;
    }
    const waitMs = this.#shares?.canWait(wanted, undefined) ? LITTLE_DECIDED_MS : DECIDED_MS;
    this.#decidedDueMs = Math.min(this.#decidedDueMs, nowMs + waitMs);
    this.#decided.push(ask.id);
    this.#waiting.delete(ask.id);
    open.isGranted = true;
    if (open.over !== undefined) this.end(id, open.over.used);
    return ask.isRunning ? undefined : { ...answer, id };
  }

  /**
   * The owner is another one, or has forgotten this sidecar. It knows nothing of what was asked. What calls had reserved is
   * charged for good; the new owner hears of the slots that they hold, and of what they use beyond.
   */
  #adopt({ epoch, session }: Reply): void {
    this.#epoch = epoch;
    this.#session = session;
    this.#decidedDueMs = DUE;
    this.#shares?.adopt();
    const opens = [...this.#open.values()];
    const ends = [...this.#ends.values()];
    for (const known of [this.#open, this.#byNumber, this.#waiting, this.#ends, this.#topUps, this.#sentMs])
      known.clear();
    const over = ends.map((end) => ({ ...end.open, over: end.over }));
    const known = [...over, ...opens].map((open) => ({ ...open, charged: chargedOf(open) }));
    known.sort((a, b) => Number(b.charged !== undefined) - Number(a.charged !== undefined));
    for (const open of known)
      if (open.over === undefined || hasMore(open.over, open.charged))
        this.#add(open, open.charged !== undefined);
  }
}

/** Does the call go on with what an owner granted? */
function isRunning({ isGranted, ask }: OpenAsk): boolean {
  return isGranted || ask.isRunning;
}

/** What owners have charged for a call by now. */
function chargedOf(open: OpenAsk): CostVector | undefined {
  return isRunning(open)
    ? (open.charged ?? createCostVector().map((_, at) => open.wanted.cost[at] as number))
    : undefined;
}

/** Of a cost only what a running call still occupies. */
function slotsOf(cost: CallCost): CallCost {
  return Array.from(cost, (amount, at) =>
    at < NOTHING && at % VECTOR_LENGTH === UNIT_INDEX.Concurrency ? amount : 0,
  );
}

/** Did a call that is over use more than is charged for good? Of one that never ran nothing is. */
function hasMore({ used }: Over, charged: CostVector | undefined): boolean {
  return charged !== undefined && beyond(used, charged)?.some((amount) => amount > 0) === true;
}

/** What was used beyond what is charged for good. */
function beyond(used: CostVector | undefined, charged: CostVector | undefined): CostVector | undefined {
  return charged === undefined
    ? used
    : charged.map((amount, unit) => Math.max(0, (used?.[unit] ?? 0) - amount));
}

function firstOf<Item>(asks: ReadonlyMap<number, Item>): Item | undefined {
  const [first] = asks.values();
  return first;
}

/** The first of those that are due, which from now on are sent. */
function takeDue<Item extends { sentMs: number }>(
  items: Iterable<Item>,
  most: number,
  nowMs: number,
): Item[] {
  const due = [...items].filter(({ sentMs }) => sentMs + REPEAT_MS <= nowMs).slice(0, most);
  for (const item of due) item.sentMs = nowMs;
  return due;
}
