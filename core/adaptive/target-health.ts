// The health of one target under one limit: how many calls were sent, served, slow and failed since the last step.

import type { AdaptiveTarget } from '../policy/policy.ts';
import { Evidence } from './evidence.ts';
import type { TargetSample } from './pace.ts';
import { USUAL_PERCENTILE, UsualLatency } from './usual-latency.ts';

/** A call in flight. `kind` is its model or tool. */
export type SentCall = { readonly kind: string; readonly sentMs: number };

const DEFAULT_ERROR_PERCENT = 5;

/** A step lasts at least LEAST_STEP_MS. It ends on trouble, after STEP_CALLS judged calls, or after LONGEST_STEP_MS. */
const LEAST_STEP_MS = 400;
const STEP_CALLS = 6;
const LONGEST_STEP_MS = 5_000;

/** If the mean latency exceeds the usual one by this factor, beyond what chance explains, calls queue at the target. */
const QUEUEING_FACTOR = 1.07;

/** The most models and tools whose usual latency is learned. Their names are client-supplied. */
const MAX_KINDS = 64;

/** Beyond this many, the oldest call that is neither served nor slow is dropped unjudged: an objective may be hours. */
const MAX_UNJUDGED = 10_000;

/**
 * A target is just slower, not overloaded, if its latency stays within this factor for this time and this many
 * responses.
 */
const STEADY_FACTOR = 1.5;
const STEADY_MS = 5_000;
const STEADY_ANSWERS = 4;

/**
 * The latencies of one model or tool. `unjudged` has calls in the order in which they were sent, with the latency of
 * the served ones. In the order of their responses, the slow calls of a burst would come in a row.
 */
type KindLatencies = { readonly usual: UsualLatency; readonly unjudged: Map<SentCall, number | undefined> };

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

/** Times are whole monotonic milliseconds. */
export class TargetHealth {
  target: AdaptiveTarget;
  /**
   * True while the limit is shrunk, or this sidecar waits for others to shrink. Latencies are then not learned as
   * usual.
   */
  isUnusual = false;
  readonly #kinds = new Map<string, KindLatencies>();
  readonly #slow = new Evidence();
  readonly #failed = new Evidence();
  #counts: ReturnType<typeof createCounts>;
  #open = 0;
  /** When trouble was last found. Calls that were sent earlier are no evidence about the new pace. */
  #troubledAtMs = Number.NEGATIVE_INFINITY;
  #isTroubled = false;
  #steady: { readonly sinceMs: number; readonly latencyMs: number } | undefined;

  constructor(target: AdaptiveTarget, nowMs: number) {
    this.target = target;
    this.#counts = createCounts(nowMs, 0);
  }

  /** Records that a call is sent. */
  sent(nowMs: number): void {
    const counts = this.#counts;
    // Time without calls would make a burst look slow.
    if (counts.mostOpen === 0 && !this.isUnusual) counts.sinceMs = nowMs;
    counts.sent += 1;
    counts.mostOpen = Math.max(counts.mostOpen, ++this.#open);
  }

  /** Includes this call in the latency measurement. */
  time(call: SentCall): void {
    const key = this.#keyOf(call);
    if (!this.#kinds.has(key) && this.#kinds.size < MAX_KINDS)
      this.#kinds.set(key, { usual: new UsualLatency(), unjudged: new Map() });
    const kind = this.#kinds.get(key);
    if (kind !== undefined && this.#slowMsOf(kind) < Number.POSITIVE_INFINITY)
      kind.unjudged.set(call, undefined);
  }

  /** Records that the target has served a call. `isTimed`: whether its latency is measured. */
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
    // Failures often arrive sooner than successes, so the open calls count as pending.
    this.#failed.add(true, this.#errorShare, this.#open - 1);
  }

  /** Records that a call has ended, with any result. */
  ended(call: SentCall): void {
    this.#open -= 1;
    const unjudged = this.#kinds.get(this.#keyOf(call))?.unjudged;
    if (unjudged?.get(call) === undefined) unjudged?.delete(call);
  }

  /**
   * The measurements since the last step; undefined until the next step is due. `isAtOnce`: measure concurrency, not
   * rate.
   */
  step(isAtOnce: boolean, nowMs: number): Omit<TargetSample, 'room'> | undefined {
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
      ms,
      verdict,
      sent: isAtOnce ? mostOpen : (1_000 * sent) / ms,
      served: isAtOnce ? mostOpen : (1_000 * served) / ms,
      gradient: slowness === 0 ? Number(served > 0) : timed / slowness,
      isQueueing: latencyMs > QUEUEING_FACTOR * usualMs + spreadMs / Math.sqrt(timed),
      latencyMs: timed === 0 ? 0 : latencyMs / timed,
    };
  }

  /**
   * True if a target without an objective stayed equally slow with fewer calls. That latency then becomes the usual
   * one. Call it after each step.
   */
  acceptsLatency({ verdict, latencyMs }: Omit<TargetSample, 'room'>, nowMs: number): boolean {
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

  /** Trouble is over once the calls that were sent after it was found are healthy. */
  #verdict(): TargetSample['verdict'] {
    if (this.#failed.isCertain) return 'failing';
    if (this.#slow.isCertain) return 'slow';
    if (!this.#isTroubled) return 'well';
    const { judged, slow, failed, mostOpen } = this.#counts;
    const isBad = slow > 2 * this.#slowShare * judged || failed > 2 * this.#errorShare * judged;
    return isBad || (judged === 0 && mostOpen > 0) ? 'unsure' : 'well';
  }

  /** A call counts as slow as soon as it has waited too long, because a target that hangs never responds. */
  #judgeLatencies(kind: KindLatencies, nowMs: number): void {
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

  /** With a latency objective, all models and tools share one key. */
  #keyOf({ kind }: SentCall): string {
    return this.target.latency === undefined ? kind : '';
  }

  #slowMsOf({ usual }: KindLatencies): number {
    return this.target.latency?.objectiveMs ?? usual.slowMs;
  }
}
