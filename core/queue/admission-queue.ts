// What becomes of a call that does not fit now: it is held for a moment where that is allowed and short enough, and
// refused with a place in line otherwise.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { CallCost } from '../call/cost.ts';
import { subjectOf } from '../call/subject.ts';
import type { Chain } from '../chain/chain.ts';
import { type DecideRequest, patientWaitMs, weightOf } from '../chain/decide-request.ts';
import type { Demand } from '../chain/engine.ts';
import type { LimitRule } from '../policy/plan.ts';
import { type HeldCall, HoldQueue } from './hold-queue.ts';
import { NewCallWait, spreadMs } from './new-call-wait.ts';
import { RetryQueue } from './retry-queue.ts';

/** Held, or told to come back after `waitMs`; `shortages` has the binding one first. */
export type Waiting =
  | { readonly kind: 'hold'; readonly held: HeldCall }
  | { readonly kind: 'come-back'; readonly shortages: readonly Demand[]; readonly waitMs: number };

/** What `wait` would say. */
export type WaitPreview =
  | { readonly kind: 'hold'; readonly waitMs: number }
  | Extract<Waiting, { kind: 'come-back' }>;

/** Where a call would wait: for these buckets, longest for the binding one. */
type WaitPlan = {
  readonly waiting: readonly Demand[];
  readonly binding: Demand;
  readonly waitMs: number;
  readonly maxHoldMs: number;
  /** The caller was told to come now. */
  readonly isReturning: boolean;
  /** The hold is allowed and short enough. */
  readonly isHeld: boolean;
};

/** How long a call waits for one bucket, as far as that is known, and how long it may be held for it. */
type WaitAt = {
  readonly demand: Demand;
  readonly waitMs: number;
  readonly knownMs: number;
  /** Of those who are held there, the share that goes before it. */
  readonly share: number;
  readonly maxHoldMs: number;
};

/** What a new attempt at a held call said: short of these, or anything that needs no more waiting. */
export type Attempt<Final> =
  | { readonly kind: 'short'; readonly shortages: readonly Demand[] }
  | { readonly kind: 'final'; readonly final: Final };

/** The same for a held call, which may meanwhile be short of a bucket whose limit does not hold: it is refused then. */
export type HeldAttempt<Final> =
  | Short
  | Extract<Attempt<Final>, { kind: 'final' }>
  | { readonly kind: 'unholdable' };

/** A held call still lacks this, of the buckets of this chain. */
type Short = { readonly kind: 'short'; readonly shortages: readonly Demand[]; readonly chain: Chain };

/**
 * A call was the head of a line for so long in all, and left it for another. It may keep the line waiting for as long again: so a slow
 * limit of one caller does not stop a fast one of all.
 */
type Turn = { readonly waitedMs: number; readonly keptUntilMs: number };

/** A call that was held, and what became of it. */
export type Woken<Final> = { readonly held: HeldCall; readonly decision: Final };

/** Held calls and promised waits of all buckets. */
export class AdmissionQueue {
  readonly #waits = new RetryQueue();
  readonly #holds = new HoldQueue();
  readonly #turns = new WeakMap<HeldCall, Map<Slot, Turn>>();
  readonly #buckets: BucketTable;
  readonly #newcomer: NewCallWait;

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
    this.#newcomer = new NewCallWait(buckets, this.#holds);
  }

  /** Calls held now. */
  get held(): number {
    return this.#holds.size;
  }

  /** A bucket that calls are held on must stay. */
  isPinned(slot: Slot): boolean {
    return this.#holds.hasLine(slot);
  }

  /** The bucket was given back. */
  forget(slot: Slot): void {
    this.#waits.forget(slot);
    this.#newcomer.forget(slot);
  }

  /** The bucket has other numbers: callers who were promised a place by the old ones come as newcomers. */
  reshaped(slot: Slot): void {
    this.#waits.forget(slot);
  }

  /** Must a newcomer wait although it may fit? Yes where calls are held on a bucket that it costs anything. */
  isAheadOf(chain: Chain, cost: CallCost): boolean {
    if (this.#holds.size === 0) return false;
    return chain.slots.some(
      (slot, at) =>
        this.#holds.hasLine(slot) &&
        !chain.rules[at]?.shadow &&
        (cost[chain.chargeAt[at] as number] as number) > 0,
    );
  }

  /**
   * Holds the call or gives it a place in the line of every bucket that it must wait for. `demands` is what it asks of
   * all of its buckets; at least one of them must be short or have calls held on it.
   */
  wait(request: DecideRequest, chain: Chain, demands: readonly Demand[], nowMs: number): Waiting {
    const plan = this.#plan(request, chain, demands, nowMs);
    if (plan.isHeld) return { kind: 'hold', held: this.#hold(request, chain, plan, nowMs) };
    const hash = request.callerHash();
    return comeBack(plan.waiting, nowMs, (demand) =>
      this.#newcomer.dueMs(hash, demand, nowMs, (slot, wanted) =>
        this.#waits.promise(slot, { ...wanted, latestMs: latestMs(chain, demand, hash, nowMs) }, nowMs),
      ),
    );
  }

  /** What `wait` would say to the same. Holds nobody and promises no place. */
  preview(request: DecideRequest, chain: Chain, demands: readonly Demand[], nowMs: number): WaitPreview {
    const { waiting, waitMs, isHeld } = this.#plan(request, chain, demands, nowMs);
    if (isHeld) return { kind: 'hold', waitMs };
    const hash = request.callerHash();
    return comeBack(waiting, nowMs, (demand) =>
      this.#newcomer.dueMs(hash, demand, nowMs, (slot, wanted) =>
        this.#waits.preview(slot, { ...wanted, latestMs: latestMs(chain, demand, hash, nowMs) }, nowMs),
      ),
    );
  }

  /** The wait of a newcomer with this demand, behind those who are held and without a place in line. */
  leastWaitMs(demand: Demand): number {
    return Math.max(1, this.#newcomer.waitMs(demand));
  }

  /** A call was admitted: a promise that it came for is kept. */
  admitted(chain: Chain, request: Pick<DecideRequest, 'callerHash'>): void {
    if (this.#waits.size === 0) return;
    for (const slot of chain.slots) if (this.#waits.has(slot)) this.#waits.keep(slot, request.callerHash());
  }

  /** A call that was admitted under this chain has ended: whoever waits for its buckets is tried at the next wake. */
  ended(chain: Chain, tookMs: number, nowMs: number): void {
    for (const slot of chain.freedByEnds) this.#newcomer.learn(slot, tookMs);
    if (this.#holds.size > 0) for (const slot of chain.slots) this.#holds.tryAt(slot, nowMs);
  }

  /** Everything changed: every line is tried at the next wake. */
  tryAll(nowMs: number): void {
    for (const slot of this.#holds.slots()) this.#holds.tryAt(slot, nowMs);
  }

  /**
   * Tries the heads of all lines whose time has come, as long as they fit, and then every call whose deadline has come.
   * `attempt` decides one held call, `lastWord` one that may not wait any longer.
   */
  wake<Final>(
    attempt: (held: HeldCall) => HeldAttempt<Final>,
    lastWord: (held: HeldCall) => Final,
    nowMs: number,
  ): Woken<Final>[] {
    const woken: Woken<Final>[] = [];
    const dismiss = (held: HeldCall): void => {
      this.#holds.abandon(held);
      woken.push({ held, decision: lastWord(held) });
    };
    for (;;) {
      for (const slot of this.#holds.dueSlots(nowMs)) {
        for (const held of this.#serve(slot, attempt, woken, nowMs)) dismiss(held);
      }
      // Whoever stood behind a call that leaves now may fit.
      const expired = this.#holds.expired(nowMs);
      if (expired.length === 0) return woken;
      for (const held of expired) dismiss(held);
    }
  }

  /** When `wake` has something to do at the latest; Infinity when nothing is held. */
  nextWakeMs(): number {
    return this.#holds.nextWakeMs();
  }

  /** A held call is no longer wanted. False if it was decided already. */
  giveUp(held: HeldCall): boolean {
    return this.#holds.abandon(held);
  }

  /** Forgets promises that have expired. */
  sweep(nowMs: number): void {
    this.#waits.sweep(nowMs);
  }

  /** Serves the head of a line as long as it fits. Returns the calls that may not be held any more, out of the line. */
  #serve<Final>(
    slot: Slot,
    attempt: (held: HeldCall) => HeldAttempt<Final>,
    woken: Woken<Final>[],
    nowMs: number,
  ): HeldCall[] {
    const unholdable: HeldCall[] = [];
    for (let held = this.#holds.head(slot); held !== undefined; held = this.#holds.head(slot)) {
      const tried = attempt(held);
      if (tried.kind === 'short') {
        if (this.#keepWaiting(slot, held, tried, nowMs)) break;
        continue;
      }
      if (tried.kind === 'final') {
        this.#holds.leave(held);
        woken.push({ held, decision: tried.final });
      } else {
        this.#holds.abandon(held);
        unholdable.push(held);
      }
    }
    return unholdable;
  }

  #hold(
    request: DecideRequest,
    { rules }: Chain,
    { binding, maxHoldMs, isReturning }: WaitPlan,
    nowMs: number,
  ): HeldCall {
    const held: HeldCall = {
      call: request.call,
      cost: request.cost,
      metering: request.metering,
      output: request.output,
      isUnbounded: request.isUnbounded,
      countedBy: request.countedBy,
      terms: request.terms,
      weightUnder: request.weightUnder,
      subject: subjectOf(request.call),
      callerHash: request.callerHash(),
      isReturning,
      heldBy: rules[binding.at],
      joinedAtMs: nowMs,
      deadlineMs: nowMs + maxHoldMs,
    };
    this.#holds.join(binding.slot, held, binding.amount, weightOf(held, rules[binding.at] as LimitRule));
    this.#tryHeadAt(held, binding, nowMs);
    return held;
  }

  /**
   * True when the head of this line is still its head. One that lacks more of another bucket goes to the line of that: to its end, or
   * to its front if it has had its turn there. Then it also keeps this line, or it might never find room in both.
   */
  #keepWaiting(slot: Slot, held: HeldCall, { shortages, chain }: Short, nowMs: number): boolean {
    const holds = this.#holds;
    const binding = shortages.reduce((a, b) => (b.waitMs > a.waitMs ? b : a));
    if (holds.slotOf(held) !== slot) return this.#keepLine(slot, held, binding, nowMs);
    if (binding.slot !== slot) {
      const turns = this.#turns.get(held) ?? new Map<Slot, Turn>();
      const waitedMs = (turns.get(slot)?.waitedMs ?? 0) + holds.headWaits(slot, nowMs);
      this.#turns.set(held, turns.set(slot, { waitedMs, keptUntilMs: nowMs + waitedMs }));
      const weight = weightOf(held, chain.rules[binding.at] as LimitRule);
      if (turns.has(binding.slot) && holds.mayJump(binding.slot, held))
        holds.jump(binding.slot, held, binding.amount, weight);
      else holds.move(binding.slot, held, binding.amount, weight);
    }
    this.#tryHeadAt(held, binding, nowMs);
    return binding.slot === slot;
  }

  /** Of a line that its head has jumped from. False when it goes on without that call, which cannot have what it lacks in time. */
  #keepLine(slot: Slot, held: HeldCall, { waitMs }: Demand, nowMs: number): boolean {
    const untilMs = this.#turns.get(held)?.get(slot)?.keptUntilMs ?? nowMs;
    // A call may end at any time.
    const soonestMs = nowMs + (waitMs === Number.POSITIVE_INFINITY ? 1 : Math.max(1, waitMs));
    if (soonestMs <= untilMs) this.#holds.tryAt(slot, untilMs);
    else this.#holds.release(slot);
    return soonestMs <= untilMs;
  }

  /** If the call is the head of the line: a gauge changes only when a call ends, a token bucket at a known time. */
  #tryHeadAt(held: HeldCall, { slot, waitMs }: Demand, nowMs: number): void {
    if (this.#holds.head(slot) !== held) return;
    this.#holds.headWaits(slot, nowMs);
    this.#holds.tryAt(slot, nowMs + waitMs);
  }

  /** Decides between holding and refusing, and changes nothing. */
  #plan(request: DecideRequest, chain: Chain, demands: readonly Demand[], nowMs: number): WaitPlan {
    const waiting = demands.filter(({ slot, missing }) => missing > 0 || this.#holds.hasLine(slot));
    const isReturning = waiting.some(
      ({ slot }) => this.#waits.has(slot) && this.#waits.isExpected(slot, request.callerHash(), nowMs),
    );
    const waits = waiting.map((demand) => {
      const rule = chain.rules[demand.at] as LimitRule;
      return this.#waitAt(demand, rule, request, isReturning);
    });
    const [first, ...others] = waits;
    if (first === undefined) throw new Error('a call that fits everywhere was told to wait');
    const { demand: binding, waitMs, share } = others.reduce((a, b) => (b.waitMs > a.waitMs ? b : a), first);
    const maxHoldMs = Math.min(request.maxHoldMs, ...waits.map((each) => each.maxHoldMs));
    const isSoon = waits.every(({ knownMs }) => knownMs <= maxHoldMs);
    const isHeld = maxHoldMs > 0 && isSoon && this.#holds.hasRoom(binding.slot, share);
    return { waiting, binding, waitMs, maxHoldMs, isReturning, isHeld };
  }

  #waitAt(demand: Demand, rule: LimitRule, request: DecideRequest, isReturning: boolean): WaitAt {
    const { slot, missing, returnable } = demand;
    const { call, isPatient, isHeldFirst } = request;
    const share = this.#holds.shareBefore(slot, subjectOf(call), weightOf(request, rule));
    const waitMs = this.#newcomer.waitMs(demand, share);
    const isForEnds = missing + share * this.#holds.heldAmount(slot) <= returnable;
    // Of tokens and dollars nobody knows when open calls give back how much: that they may is enough.
    const isUnknown = isForEnds && !this.#buckets.isGauge(slot);
    // Who returns comes first: it waits for nobody else.
    const ownMs = isReturning ? Math.min(waitMs, demand.waitMs) : waitMs;
    const isLong = isHeldFirst === true || (isPatient === true && (isForEnds || isReturning));
    const maxHoldMs = isLong ? patientWaitMs(rule, request) : rule.maxWaitMs;
    return { demand, waitMs, knownMs: isUnknown ? 0 : ownMs, share, maxHoldMs };
  }
}

/**
 * The longest that a caller is told to wait for a token bucket, where it is held when it comes back: a window, or what its call alone
 * needs. Its place may be further behind, and stays.
 */
function latestMs(
  { rules }: Chain,
  { at, waitMs }: Demand,
  callerHash: number,
  nowMs: number,
): number | undefined {
  const { maxWaitMs, shape } = rules[at] as LimitRule;
  if (maxWaitMs === 0 || shape.windowMs === 0 || shape.side !== undefined) return undefined;
  return nowMs + Math.max(waitMs, shape.windowMs - spreadMs(callerHash, shape.windowMs));
}

/** Each bucket says when the caller may come back; the last of them binds. */
function comeBack(
  waiting: readonly Demand[],
  nowMs: number,
  dueMsOf: (demand: Demand) => number,
): Extract<Waiting, { kind: 'come-back' }> {
  const dues = waiting.map((demand) => ({ demand, dueMs: dueMsOf(demand) }));
  dues.sort((a, b) => b.dueMs - a.dueMs);
  return {
    kind: 'come-back',
    shortages: dues.map(({ demand }) => demand),
    waitMs: Math.max(1, (dues[0]?.dueMs ?? nowMs) - nowMs),
  };
}
