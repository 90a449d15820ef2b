// Takes one sidecar's load off an owner that is behind. The sidecar decides this itself, because only it sees the whole
// delay, and an owner without CPU could not tell it. There are two stages, each with a breaker:
//
// 1. It stops renewing its shares and ignores replies about them, so that it falls back as if it had no owner.
// 2. It pauses its reserve requests, before their grants would expire in transit.
//
// Lower priorities tolerate less delay. Within a priority the tolerances differ too, so that only as many sidecars leave
// as necessary. Invariant: messages are only delayed or ignored, as a network may do. So no limit is exceeded.

import type { Priority } from '../../policy/policy.ts';
import { WEIGHTS } from '../../policy/priority.ts';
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
  /** The shortest recent delay. It is that of the network, which shedding cannot reduce. */
  #base = { delayMs: Number.POSITIVE_INFINITY, atMs: 0 };

  constructor(tuning: SidecarTuning) {
    this.#tuning = tuning;
    this.shares = new DelayBreaker(tuning);
    this.requests = new DelayBreaker(tuning);
  }

  /** Records the reply to a report that was sent at `sentMs`. */
  replied(sentMs: number, nowMs: number): void {
    const driftedMs = this.#base.delayMs + this.#tuning.baseDelayDrift * (nowMs - this.#base.atMs);
    this.#base = { delayMs: Math.min(driftedMs, nowMs - sentMs), atMs: nowMs };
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

  /** Stops shedding. */
  close(): void {
    this.shares.close();
    this.requests.close();
  }

  get #stages(): readonly (readonly [DelayBreaker, DelayTolerance])[] {
    const { usualReplyMs, maxBaseDelayMs, shareDelay, requestDelay, standingDelayMs } = this.#tuning;
    const jitter = (this.session * GOLDEN_RATIO) % 1;
    const rank = (LOWEST_FIRST.indexOf(this.priority) + jitter) / LOWEST_FIRST.length;
    const baseMs = Math.min(this.#base.delayMs, maxBaseDelayMs);
    const sharesMs = baseMs + shareDelay.leastMs + rank * shareDelay.rangeMs;
    const requestsMs = baseMs + requestDelay.leastMs + rank * requestDelay.rangeMs;
    const standingMs = (standingDelayMs * WEIGHTS[this.priority]) / WEIGHTS.Normal;
    return [
      // Each return that fails costs the validity of a reply. So it takes an owner with CPU to spare.
      [this.shares, { closedMs: sharesMs, trialMs: baseMs + usualReplyMs, standingMs, jitter }],
      [this.requests, { closedMs: requestsMs, trialMs: requestsMs, standingMs, jitter }],
    ];
  }
}
