// Takes one sidecar's load off an owner that is behind. The sidecar decides this itself, because only it sees the whole
// delay, and an owner without CPU could not tell it. There are two stages, each with a breaker:
//
// 1. It stops renewing its shares and ignores replies about them, so that it falls back as if it had no owner.
// 2. It pauses its reserve requests, before their grants would expire in transit.
//
// Lower priorities tolerate less delay. Within a priority the tolerances differ too, so that only as many sidecars leave
// as necessary. Invariant: messages are only delayed or ignored, as a network may do. So limits hold as in an outage.

import type { Priority } from '../../policy/policy.ts';
import { WEIGHTS } from '../../policy/priority.ts';
import type { SidecarReport } from '../protocol/reserve-messages.ts';
import { GRANT_MS } from '../protocol/safety.ts';
import { DelayBreaker, type DelayTolerance } from './delay-breaker.ts';
import type { SidecarTuning } from './tuning.ts';

/** The fractional parts of its multiples are spread evenly, however many there are. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

const LOWEST_FIRST = (Object.keys(WEIGHTS) as Priority[]).sort((a, b) => WEIGHTS[a] - WEIGHTS[b]);

export class LoadShedder {
  priority: Priority = 'Normal';
  /** The sidecar's session number, which is unique at its owner. */
  session = 0;
  readonly shares: DelayBreaker;
  readonly requests: DelayBreaker;
  readonly #tuning: SidecarTuning;
  #isLastResort = false;
  /** The last reply. `minDelayMs` is the shortest recent delay: that of the network, which shedding cannot reduce. */
  #last = { delayMs: 0, minDelayMs: Number.POSITIVE_INFINITY, atMs: 0 };

  constructor(tuning: SidecarTuning) {
    this.#tuning = tuning;
    this.shares = new DelayBreaker(tuning);
    this.requests = new DelayBreaker(tuning);
  }

  /** Whether to shed load only once grants expire in transit, which makes the owner unavailable in any case. */
  get isLastResort(): boolean {
    return this.#isLastResort;
  }

  set isLastResort(isLastResort: boolean) {
    if (isLastResort && !this.#isLastResort) this.endPauses();
    this.#isLastResort = isLastResort;
  }

  /** Records the reply to a report that was sent at `sentMs`. */
  replied(sentMs: number, nowMs: number): void {
    const delayMs = nowMs - sentMs;
    const driftedMs = this.#last.minDelayMs + this.#tuning.baseDelayDrift * (nowMs - this.#last.atMs);
    this.#last = { delayMs, minDelayMs: Math.min(driftedMs, delayMs), atMs: nowMs };
    for (const [breaker, tolerance] of this.#stages) breaker.replied(sentMs, tolerance, nowMs);
  }

  /** Checks for overdue replies. `unanswered` lists the reports without one, oldest first. */
  waited(unanswered: readonly { readonly atMs: number }[], nowMs: number): void {
    if (unanswered.length === 0) return;
    for (const [breaker, tolerance] of this.#stages) {
      const oldest = unanswered.find(({ atMs }) => atMs >= breaker.openUntilMs);
      if (oldest !== undefined) breaker.waited(oldest.atMs, tolerance, nowMs);
    }
  }

  /** Call this when the owner or the stream has changed. A new owner waits for every sidecar to report. */
  endPauses(): void {
    this.shares.endPause();
    this.requests.endPause();
  }

  /** The owner's part of the last reply's delay, if that reply was late and came no more than one pause ago. */
  reportDelay(nowMs: number): Pick<SidecarReport, 'delayMs'> {
    const { usualReplyMs, maxBackoffMs, retryMs, maxUnreportedMs } = this.#tuning;
    const delayMs = Math.ceil(this.#last.delayMs - Math.min(this.#last.minDelayMs, maxUnreportedMs));
    return delayMs > usualReplyMs && nowMs <= this.#last.atMs + maxBackoffMs + retryMs ? { delayMs } : {};
  }

  get #stages(): readonly (readonly [DelayBreaker, DelayTolerance])[] {
    const { usualReplyMs, shareDelay, requestDelay, standingDelayMs } = this.#tuning;
    const jitter = (this.session * GOLDEN_RATIO) % 1;
    const rank = (LOWEST_FIRST.indexOf(this.priority) + jitter) / LOWEST_FIRST.length;
    const standingMs = (standingDelayMs * WEIGHTS[this.priority]) / WEIGHTS.Normal;
    const baseMs = Math.min(this.#last.minDelayMs, this.#tuning.maxBaseDelayMs);
    const tolerate = (queuedMs: number): number =>
      Math.max(baseMs + queuedMs, this.isLastResort ? GRANT_MS : 0);
    const sharesMs = tolerate(shareDelay.leastMs + rank * shareDelay.rangeMs);
    const requestsMs = tolerate(requestDelay.leastMs + rank * requestDelay.rangeMs);
    return [
      // Each return that fails costs the validity of a reply. So it takes an owner with CPU to spare.
      [this.shares, { closedMs: sharesMs, trialMs: tolerate(usualReplyMs), standingMs, jitter }],
      [this.requests, { closedMs: requestsMs, trialMs: requestsMs, standingMs, jitter }],
    ];
  }
}
