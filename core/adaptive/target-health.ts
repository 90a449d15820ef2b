// How one target is, by the calls that it gets under one limit: what was sent, served, slow and failed since the last step.

import type { AdaptiveTarget } from '../policy/policy.ts';
import { Evidence } from './evidence.ts';
import type { Seen } from './pace.ts';
import { USUAL_PERCENTILE, UsualLatency } from './usual-latency.ts';

/** A call on its way. `kind`: its model or tool. */
export type SentCall = { readonly kind: string; readonly sentMs: number };

const DEFAULT_ERROR_PERCENT = 5;

/** A step is at least so long, and ends with trouble, with so many calls that were judged, or after the longest time. */
const LEAST_STEP_MS = 400;
const STEP_CALLS = 6;
const LONGEST_STEP_MS = 5_000;

/** With a mean latency of so many times the usual one, beyond what chance explains, calls queue at the target. */
const QUEUEING_FACTOR = 1.07;

/** Models and tools whose usual latency is learned. Callers make the names up. */
const MAX_KINDS = 64;

/** Beyond so many, the oldest call that is neither served nor slow is never judged: an objective may be hours. */
const MAX_UNJUDGED = 10_000;

/** A target whose latency has stayed within this factor for so long, and for so many answers in a row, is slower but not overrun. */
const STEADY_FACTOR = 1.5;
const STEADY_MS = 5_000;
const STEADY_ANSWERS = 4;

/**
 * `unjudged`: calls in the order in which they left, with the latency of those that were served. In the order of their answers the
 * slow ones of a burst would come in a row.
 */
type Kind = { readonly usual: UsualLatency; readonly unjudged: Map<SentCall, number | undefined> };

function createCounts(sinceMs: number, mostOpen: number) {
  return {
    sinceMs,
    mostOpen,
    sent: 0,
    served: 0,
    judged: 0,
    slow: 0,
    failed: 0,
    timed: 0,
    latencyMs: 0,
    slowness: 0,
    usualMs: 0,
    spreadMs: 0,
  };
}

/** Time is an argument: whole monotonic milliseconds. */
export class TargetHealth {
  target: AdaptiveTarget;
  /** Its limit is shrunk, or its trouble is left to others: latencies are not the usual ones. */
  isUnusual = false;
  readonly #kinds = new Map<string, Kind>();
  readonly #slow = new Evidence();
  readonly #failed = new Evidence();
  #counts: ReturnType<typeof createCounts>;
  #open = 0;
  /** Calls that were sent before say nothing of the pace since. */
  #troubledAtMs = Number.NEGATIVE_INFINITY;
  #isTroubled = false;
  #steady: { readonly sinceMs: number; readonly latencyMs: number } | undefined;

  constructor(target: AdaptiveTarget, nowMs: number) {
    this.target = target;
    this.#counts = createCounts(nowMs, 0);
  }

  /** A call leaves. */
  sent(nowMs: number): void {
    const counts = this.#counts;
    // Time without calls would make a burst look slow.
    if (counts.mostOpen === 0 && !this.isUnusual) counts.sinceMs = nowMs;
    counts.sent += 1;
    counts.mostOpen = Math.max(counts.mostOpen, ++this.#open);
  }

  /** The latency of this call counts. */
  time(call: SentCall): void {
    const key = this.#keyOf(call);
    if (!this.#kinds.has(key) && this.#kinds.size < MAX_KINDS)
      this.#kinds.set(key, { usual: new UsualLatency(), unjudged: new Map() });
    const kind = this.#kinds.get(key);
    if (kind !== undefined && this.#slowMsOf(kind) < Number.POSITIVE_INFINITY)
      kind.unjudged.set(call, undefined);
  }

  /** The target has served a call. `isTimed`: its latency counts. */
  served(call: SentCall, isTimed: boolean, nowMs: number): void {
    const counts = this.#counts;
    counts.served += 1;
    if (this.#isNew(call)) {
      counts.judged += 1;
      this.#failed.add(false, this.#errorShare, this.#open - 1);
    }
    const kind = this.#kinds.get(this.#keyOf(call));
    if (!isTimed) kind?.unjudged.delete(call);
    if (kind === undefined || !isTimed) return;
    const latencyMs = nowMs - call.sentMs;
    if (kind.unjudged.has(call)) kind.unjudged.set(call, latencyMs);
    kind.usual.add(latencyMs, !this.isUnusual && !this.#slow.isCertain, nowMs);
    counts.timed += 1;
    counts.latencyMs += latencyMs;
    counts.usualMs += kind.usual.meanMs;
    counts.spreadMs += kind.usual.spreadMs;
    counts.slowness += latencyMs / this.#slowMsOf(kind);
  }

  failed(call: SentCall): void {
    if (!this.#isNew(call)) return;
    this.#counts.judged += 1;
    this.#counts.failed += 1;
    // Failures often come sooner than answers.
    this.#failed.add(true, this.#errorShare, this.#open - 1);
  }

  /** It is over, whatever became of it. */
  ended(call: SentCall): void {
    this.#open -= 1;
    const unjudged = this.#kinds.get(this.#keyOf(call))?.unjudged;
    if (unjudged?.get(call) === undefined) unjudged?.delete(call);
  }

  /** What was seen since the last step; undefined until the next one is due. `isAtOnce`: of calls at once, not a second. */
  step(isAtOnce: boolean, nowMs: number): Omit<Seen, 'room'> | undefined {
    for (const kind of this.#kinds.values()) this.#judgeLatencies(kind, nowMs);
    const { sinceMs, mostOpen, sent, served, judged, timed, latencyMs, slowness, usualMs, spreadMs } =
      this.#counts;
    const ms = nowMs - sinceMs;
    const isCertain = this.#slow.isCertain || this.#failed.isCertain;
    if (ms < LEAST_STEP_MS || !(isCertain || judged >= STEP_CALLS || ms >= LONGEST_STEP_MS)) return undefined;
    const verdict = this.#verdict();
    this.#isTroubled = verdict !== 'well';
    if (verdict === 'slow' || verdict === 'failing') {
      this.#troubledAtMs = nowMs;
      this.#slow.clear();
      this.#failed.clear();
    }
    this.#counts = createCounts(nowMs, this.#open);
    return {
      ...{ ms, verdict },
      sent: isAtOnce ? mostOpen : (1_000 * sent) / ms,
      served: isAtOnce ? mostOpen : (1_000 * served) / ms,
      gradient: slowness === 0 ? Number(served > 0) : timed / slowness,
      isQueueing: latencyMs > QUEUEING_FACTOR * usualMs + spreadMs / Math.sqrt(timed),
      latencyMs: timed === 0 ? 0 : latencyMs / timed,
    };
  }

  /** Has a target without an objective stayed as slow although it got fewer calls? Then that is usual from now on. After each step. */
  acceptsLatency({ verdict, latencyMs }: Omit<Seen, 'room'>, nowMs: number): boolean {
    if (verdict === 'well' || verdict === 'failing' || this.target.latency !== undefined)
      this.#steady = undefined;
    else if (verdict === 'slow' && latencyMs > 0) {
      const steady = this.#steady;
      if (steady === undefined || Math.abs(Math.log(latencyMs / steady.latencyMs)) > Math.log(STEADY_FACTOR))
        this.#steady = { sinceMs: nowMs, latencyMs };
      else if (nowMs - steady.sinceMs >= Math.max(STEADY_MS, STEADY_ANSWERS * latencyMs)) {
        for (const { usual } of this.#kinds.values()) usual.accept();
        this.#steady = undefined;
        this.#isTroubled = false;
        return true;
      }
    }
    return false;
  }

  get #errorShare(): number {
    return (this.target.errorPercent ?? DEFAULT_ERROR_PERCENT) / 100;
  }

  get #slowShare(): number {
    return 1 - (this.target.latency?.percentile ?? USUAL_PERCENTILE) / 100;
  }

  /** A trouble is over once calls that were sent since are fine. */
  #verdict(): Seen['verdict'] {
    if (this.#failed.isCertain) return 'failing';
    if (this.#slow.isCertain) return 'slow';
    if (!this.#isTroubled) return 'well';
    const { judged, slow, failed, mostOpen } = this.#counts;
    const isBad = slow > 2 * this.#slowShare * judged || failed > 2 * this.#errorShare * judged;
    return isBad || (judged === 0 && mostOpen > 0) ? 'unsure' : 'well';
  }

  /** A call is slow as soon as it has waited too long: a target that hangs answers none. */
  #judgeLatencies(kind: Kind, nowMs: number): void {
    for (const [call, latencyMs] of kind.unjudged) {
      const isSlow = (latencyMs ?? nowMs - call.sentMs) > this.#slowMsOf(kind);
      const isKnown = isSlow || latencyMs !== undefined;
      if (!isKnown && kind.unjudged.size <= MAX_UNJUDGED) return;
      kind.unjudged.delete(call);
      if (!isKnown || !this.#isNew(call)) continue;
      this.#counts.slow += Number(isSlow);
      this.#slow.add(isSlow, this.#slowShare);
    }
  }

  #isNew({ sentMs }: SentCall): boolean {
    return sentMs > this.#troubledAtMs;
  }

  /** An objective is the same for all. */
  #keyOf({ kind }: SentCall): string {
    return this.target.latency === undefined ? kind : '';
  }

  #slowMsOf({ usual }: Kind): number {
    return this.target.latency?.objectiveMs ?? usual.slowMs;
  }
}
