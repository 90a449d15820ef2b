// A sidecar's fallback allowance: the fraction of a rate that it may use while the owner is unavailable. This file
// tracks the owner's last reply, when it expires and when to renew it. `ShareFallback` spends the allowance.
// Invariant: only a newer reply of the current session is applied. A reply that expires ends its session.

import { MAX_VALIDITY_MS } from '../protocol/safety.ts';
import type { AllowanceReply } from '../protocol/share-messages.ts';
import type { SidecarTuning } from './tuning.ts';

/** The state of an allowance that persists across restarts. */
export type SavedAllowance = {
  readonly allowance: number;
  /** How long to wait after startup before using the allowance, because the owner may not have set it aside yet. */
  readonly validityMs: number;
  readonly isLightlyUsed: boolean;
};

/** State shared by all allowances of one shard. */
export type AllowanceContext = {
  readonly tuning: SidecarTuning;
  /**
   * Returns a new session number. Numbers increase across all allowances, because the owner may still remember a
   * session from a limit that was removed and added again.
   */
  nextSession(): number;
};

export class FallbackAllowance {
  session: number;
  /** The number of the last reply applied in this session; 0 for none. */
  acked = 0;
  allowance = 0;
  isLightlyUsed = false;
  /** The validity of the last reply; 0 once it has expired. */
  validityMs = 0;
  /** When the last reply expires. The owner has set the allowance aside by then. */
  validUntilMs = Number.NEGATIVE_INFINITY;
  reportedMs = Number.NEGATIVE_INFINITY;
  readonly #context: AllowanceContext;
  #hasReply = false;
  #isUrgent = true;

  constructor(context: AllowanceContext) {
    this.#context = context;
    this.session = context.nextSession();
  }

  /** Restores the state that an earlier process saved. */
  resume({ allowance, validityMs, isLightlyUsed }: SavedAllowance, nowMs: number): void {
    this.allowance = allowance;
    this.isLightlyUsed = isLightlyUsed;
    this.validityMs = validityMs;
    this.validUntilMs = nowMs + validityMs;
  }

  /** Begins a new session. Replies to earlier reports are ignored from now on. */
  beginSession(): void {
    this.session = this.#context.nextSession();
    this.acked = 0;
    this.hurry();
  }

  /** Ends the session if the last reply has expired. */
  expire(nowMs: number): void {
    if (this.validityMs === 0 || nowMs < this.validUntilMs) return;
    this.validityMs = 0;
    this.beginSession();
  }

  /** Applies a reply. Returns false if it is stale. */
  applyReply(reply: AllowanceReply, nowMs: number): boolean {
    this.expire(nowMs);
    // Ignore a late reply from an ended session. Its lease would be added on top of the units refilled from the
    // allowance since then.
    if (reply.session !== this.session || reply.number <= this.acked) return false;
    // The owner relies on the previous reply until this one is acknowledged.
    const wasSetAside = this.acked === 0 && this.validUntilMs > Number.NEGATIVE_INFINITY;
    if (wasSetAside || (this.acked > 0 && reply.validityMs > this.validityMs)) this.hurry();
    this.#hasReply = true;
    this.acked = reply.number;
    this.allowance = reply.allowance;
    this.isLightlyUsed = reply.isLightlyUsed;
    this.validityMs = reply.validityMs;
    this.validUntilMs = nowMs + reply.validityMs;
    return true;
  }

  /** Whether the reply would more than double the allowance, which is worth a later start of the fallback. */
  isLargeIncrease({ allowance }: AllowanceReply): boolean {
    return allowance > 2 * this.allowance;
  }

  /** Makes a report due immediately. */
  hurry(): void {
    this.#isUrgent = true;
  }

  /**
   * Whether the allowance must be reported now. `isSending` means that a report is being sent anyway, so anything due
   * soon is included too.
   */
  isDue(isSending: boolean, nowMs: number): boolean {
    if (this.#isUrgent) return true;
    const sinceMs = nowMs - this.reportedMs;
    // A new owner assumes that the first report lists everything that the sidecar has.
    if (isSending && this.acked === 0 && this.allowance > 0) return true;
    const { tuning } = this.#context;
    const { retryMs, renewalRetries, minRenewalRetryMs } = tuning;
    const renewals = this.validityMs > MAX_VALIDITY_MS ? tuning.longRenewals : tuning.renewals;
    if (this.#hasReply) return sinceMs * (isSending ? 2 * renewals : renewals) >= this.validityMs;
    return (
      sinceMs >=
      (this.validityMs === 0 ? retryMs : Math.max(minRenewalRetryMs, this.validityMs / renewalRetries))
    );
  }

  /** Records that a report is being sent. */
  reported(nowMs: number): void {
    this.reportedMs = nowMs;
    this.#hasReply = false;
    this.#isUrgent = false;
  }
}
