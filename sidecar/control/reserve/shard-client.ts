// Connects one shard's `ReserveClient` to the shard's owner over a stream, and detects when the owner is unavailable.

import type { CostVector } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type {
  NewRequest,
  OwnerReply,
  ReserveReply,
  SidecarReport,
} from '../../../core/lease/protocol/reserve-messages.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import type { ShareHolder } from '../../../core/lease/sidecar/share-holder.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { NORMAL } from '../../../core/policy/priority.ts';
import { toReportMessage } from '../../../lib/wire/report-message.ts';
import type { ReplicaStream } from '../link/replica-stream.ts';

/** The longest wait for an owner that is disconnected or does not reply in time. */
const OWNER_TIMEOUT_MS = 2_000;

/** The stream to an owner. */
type OwnerStream = Pick<ReplicaStream, 'isFull' | 'send'>;

/** The client for one shard. Times are whole milliseconds on the monotonic clock. */
export class ShardClient {
  /** How long to wait for the reply to a report about budgets before the next one, unless a request is open. */
  repeatPauseMs = 0;
  readonly #client: ReserveClient;
  /** This sidecar's shares in the shard; undefined if it uses no shares. */
  readonly shares: ShareHolder | undefined;
  readonly #notify: () => void;
  readonly #waiting = new Map<number, (reply: ReserveReply) => void>();
  #stream: OwnerStream | undefined;
  /** The time at which the stream to the owner was lost; undefined while connected. */
  #missingSinceMs: number | undefined;
  /** Whether a request has timed out on the current stream. */
  #hasTimedOut = false;
  /** The time at which the owner was first missed since its last reply. */
  #silentSinceMs: number | undefined;
  #lastSeenMs = Number.NEGATIVE_INFINITY;
  #heldUntilMs = Number.NEGATIVE_INFINITY;
  /** When the last report that expects a reply was sent; -Infinity if the owner has replied since. */
  #unansweredSinceMs = Number.NEGATIVE_INFINITY;

  /** `notify` is called whenever there is something to `send`. */
  constructor(shard: number, shares: ShareHolder | undefined, notify: () => void, nowMs: number) {
    this.#client = new ReserveClient(shard, shares);
    this.shares = shares;
    this.#notify = notify;
    this.#missingSinceMs = nowMs;
    this.#silentSinceMs = nowMs;
  }

  /** Whether there is a stream to the owner. */
  get isConnected(): boolean {
    return this.#stream !== undefined;
  }

  /**
   * Whether the owner is unavailable: a request has timed out, or there has been no stream for longer than the timeout.
   */
  isLost(nowMs: number): boolean {
    return (
      this.#hasTimedOut ||
      (this.#missingSinceMs !== undefined && nowMs >= this.#missingSinceMs + OWNER_TIMEOUT_MS)
    );
  }

  /** Returns the deadline for a request sent at `sinceMs`. The owner may hold the request for up to `holdMs`. */
  deadlineMs(sinceMs: number, holdMs: number): number {
    const fromMs =
      this.#missingSinceMs === undefined ? sinceMs + holdMs : Math.max(sinceMs, this.#missingSinceMs);
    return fromMs + OWNER_TIMEOUT_MS;
  }

  /** When the current outage began; Infinity if the owner has replied since. */
  get silentSinceMs(): number {
    return this.#silentSinceMs ?? Number.POSITIVE_INFINITY;
  }

  /**
   * The time until which the owner may hold requests, based on its last announcement. It may hold them even if their
   * limits allow no wait.
   */
  get heldUntilMs(): number {
    return this.#heldUntilMs;
  }

  /**
   * Returns the time at which the call may be decided locally (see `ShareHolder.localAtMs`). Returns Infinity if the
   * owner replied recently, because that shows it is available even if it keeps this call waiting.
   */
  localAtMs(rule: LimitRule, request: DecideRequest, nowMs: number): number {
    if (this.shares === undefined || nowMs < this.#lastSeenMs + OWNER_TIMEOUT_MS / 2)
      return Number.POSITIVE_INFINITY;
    return this.shares.localAtMs(rule, request, nowMs);
  }

  /** The deadline for the next `send`. */
  get nextReportMs(): number {
    if (this.#stream === undefined) return Number.POSITIVE_INFINITY;
    return Math.max(this.#client.nextReportMs, this.#pausedUntilMs);
  }

  get #pausedUntilMs(): number {
    const mayPause = this.#client.isIdle && this.shares?.hasOnlyBudgets === true;
    return mayPause ? this.#unansweredSinceMs + this.repeatPauseMs : Number.NEGATIVE_INFINITY;
  }

  /** Queues a reserve request. `onReply` is called at most once, and never after `end`. */
  reserve(
    wanted: NewRequest,
    onReply: (reply: ReserveReply) => void,
    rules: readonly LimitRule[],
    nowMs: number,
  ): number {
    const id = this.#client.reserve(wanted, nowMs, rules);
    this.#waiting.set(id, onReply);
    this.#notify();
    return id;
  }

  /** Ends a reserve request and reports its usage. See `ReserveClient.end`. */
  end(id: number, used: CostVector | undefined): void {
    this.#waiting.delete(id);
    this.#client.end(id, used);
    this.#notify();
  }

  reportProgress(id: number, usedSoFar: CostVector, toReserve: CostVector): void {
    this.#client.reportProgress(id, usedSoFar, toReserve);
    this.#notify();
  }

  /** Records that a request has timed out. */
  gaveUp(nowMs: number): void {
    this.#silentSinceMs ??= nowMs - OWNER_TIMEOUT_MS;
    this.#hasTimedOut = this.#stream !== undefined;
  }

  /** Handles a message from the owner. */
  handleReply(reply: OwnerReply, nowMs: number): void {
    this.#hasTimedOut = false;
    this.#silentSinceMs = undefined;
    if (!this.#client.isShedding) this.#lastSeenMs = nowMs;
    this.#unansweredSinceMs = Number.NEGATIVE_INFINITY;
    if (reply.holdsMs !== undefined) this.#heldUntilMs = nowMs + reply.holdsMs + OWNER_TIMEOUT_MS;
    for (const answer of this.#client.applyReply(reply, nowMs)) {
      const onReply = this.#waiting.get(answer.id);
      this.#waiting.delete(answer.id);
      onReply?.(answer);
    }
  }

  /**
   * Sets the stream to the owner; undefined while there is none. Unacknowledged messages are sent again on a new
   * stream.
   */
  connect(stream: OwnerStream | undefined, nowMs: number): void {
    if (stream === this.#stream) return;
    this.#stream = stream;
    this.#heldUntilMs = Number.NEGATIVE_INFINITY;
    this.#unansweredSinceMs = Number.NEGATIVE_INFINITY;
    this.#hasTimedOut = false;
    this.#missingSinceMs = stream === undefined ? nowMs : undefined;
    this.#silentSinceMs ??= this.#missingSinceMs;
    this.shares?.markInDoubt();
    if (stream !== undefined) this.#client.repeat();
  }

  /** Sends the reports that are due, unless the stream is full. */
  send(revision: number, nowMs: number, priorities = NORMAL): void {
    this.#client.priority = this.shares?.hasClusterLimits ? priorities.cluster : priorities.namespace;
    while (this.#stream !== undefined && !this.#stream.isFull && nowMs >= this.#pausedUntilMs) {
      const report = this.#client.takeReport(revision, nowMs);
      if (report === undefined) return;
      if (report.shares.length > 0) this.#unansweredSinceMs = nowMs;
      this.#stream.send({ message: { case: 'report', value: toReportMessage({ ...report, priorities }) } });
    }
  }

  /** Updates the shares. Call it at the configured `tickMs` interval. */
  tick(nowMs: number): void {
    this.shares?.tick(nowMs);
    if (this.isConnected && this.shares?.isReportDue && nowMs >= this.#pausedUntilMs) this.#notify();
  }

  /**
   * Call this after the machine resumes from suspend, because the monotonic clock does not advance during a suspend.
   */
  afterSuspend(): void {
    this.#client.resumeAfterSuspend();
  }

  /** Closes all shares, and returns the last report. Every call must have ended. */
  leave(revision: number, nowMs: number): SidecarReport {
    return this.#client.takeLastReport(revision, nowMs);
  }
}
