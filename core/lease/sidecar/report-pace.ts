// Paces a sidecar's reports to one owner, backing off when the owner replies late. A grant is valid for only a second,
// so an owner with a long backlog of reports could not allow any calls. Invariant: no pause is longer than
// `maxBackoffMs`, and silence alone causes none longer than `maxPauseMs`. Pacing only delays reports, so it cannot
// cause a limit to be exceeded.

import type { Priority } from '../../policy/policy.ts';
import { WEIGHTS } from '../../policy/priority.ts';
import { GRANT_MS } from '../protocol/safety.ts';
import type { SidecarTuning } from './tuning.ts';

/**
 * What the owner sends as soon as it reads a report. `lease` may make further reports unnecessary, so they wait for
 * it. With `nothing`, it may hold the report's requests and send no reply.
 */
export type ExpectedReply = 'lease' | 'acknowledgement' | 'nothing';

export class ReportPace {
  readonly #tuning: SidecarTuning;
  /** Reports that have no reply yet, oldest first. */
  #sent: { readonly seq: number; readonly atMs: number }[] = [];
  #last = { seq: 0, atMs: Number.NEGATIVE_INFINITY, isAwaited: false };
  #lateMs = 0;
  /** How long the oldest report that the last reply acknowledged had waited for it. */
  #roundTripMs = 0;

  constructor(tuning: SidecarTuning) {
    this.#tuning = tuning;
  }

  /** The reports that expect a reply and have none yet, oldest first. */
  get unanswered(): readonly { readonly atMs: number }[] {
    return this.#sent;
  }

  /** Whether the owner is so far behind that a grant would expire before it arrived. */
  isTooLateForGrants(nowMs: number): boolean {
    const [oldest] = this.#sent;
    const lateMs = Math.max(this.#lateMs, oldest === undefined ? 0 : this.#latenessOf(oldest, nowMs));
    return lateMs + this.#tuning.usualReplyMs >= GRANT_MS;
  }

  /** The earliest time for the next report. Priorities above Normal pause less. */
  quietUntilMs(priority: Priority): number {
    const { atMs, isAwaited } = this.#last;
    const fraction = Math.min(1, WEIGHTS.Normal / WEIGHTS[priority]);
    // Without the first term, each call under a hot limit would send its own report.
    const pauseMs = Math.max(
      isAwaited ? this.#tuning.usualReplyMs : 0,
      Math.ceil(fraction * this.#backoffMs),
    );
    return pauseMs === 0 ? Number.NEGATIVE_INFINITY : atMs + pauseMs;
  }

  /** Records that a report was sent. */
  sent(seq: number, expected: ExpectedReply, nowMs: number): void {
    this.#last = { seq, atMs: nowMs, isAwaited: expected === 'lease' };
    const [oldest] = this.#sent;
    if (oldest !== undefined) this.#lateMs = Math.max(this.#lateMs, this.#latenessOf(oldest, nowMs));
    if (expected === 'nothing') return;
    // Keep the oldest report and the newest ones: they show how long an outage has lasted, and that it is over.
    if (this.#sent.length >= this.#tuning.maxPendingReports) this.#sent.splice(1, 1);
    this.#sent.push({ seq, atMs: nowMs });
  }

  /**
   * Records that the owner has read all reports up to this one. Returns when the oldest of them was sent, or undefined
   * if none awaited a reply. An owner that is behind skips to the newest report, whose age would hide the delay.
   */
  acknowledged(seq: number, nowMs: number): number | undefined {
    const oldest = this.#sent.find((sent) => sent.seq <= seq);
    const newest = this.#sent.findLast((sent) => sent.seq <= seq);
    if (oldest !== undefined && newest !== undefined) {
      this.#roundTripMs = nowMs - oldest.atMs;
      this.#lateMs = this.#latenessOf(newest, nowMs);
      this.#sent = this.#sent.filter((sent) => sent.seq > seq);
    }
    if (seq < this.#last.seq) return oldest?.atMs;
    this.#last.isAwaited = false;
    // If no immediate reply was expected, the reply may be late only because the owner held the call. Such a reply can
    // therefore lower the delay estimate, but never raise it. It is still used because some sidecars receive no other
    // replies.
    this.#lateMs = Math.min(this.#lateMs, this.#latenessOf(this.#last, nowMs));
    return oldest?.atMs;
  }

  /**
   * Call this when a new owner has read the first report. The new owner will not reply to reports that were sent before
   * then.
   */
  adopted(nowMs: number): void {
    this.acknowledged(this.#sent[0]?.seq ?? 0, nowMs);
    this.#sent = [];
    this.#last.isAwaited = false;
  }

  /** Lets the next report go out immediately. */
  reset(): void {
    this.#sent = [];
    this.#last.isAwaited = false;
    this.#lateMs = 0;
    this.#roundTripMs = 0;
  }

  get #backoffMs(): number {
    const { pausePerLateness, maxPauseMs, maxBackoffMs } = this.#tuning;
    // Repeating a report before its reply can be expected would only lengthen the owner's backlog.
    if (this.#sent.length > 0 && this.#roundTripMs > maxPauseMs)
      return Math.min(this.#roundTripMs, maxBackoffMs);
    return Math.min(pausePerLateness * this.#lateMs, maxPauseMs);
  }

  #latenessOf({ atMs }: { readonly atMs: number }, nowMs: number): number {
    return Math.max(0, nowMs - atMs - this.#tuning.usualReplyMs);
  }
}
