// A sidecar's share of one concurrency limit and key. See test/models/slots.pml.
//
//   idle + running = leasedTotal - returned
//
// `idle` is the level of its bucket. A slot is returned only while it is idle, and an idle slot above the owner's `share`
// is returned immediately. The adopted owner knows every running call: by the share's reports, or by a reserve request.
//
// Example:
//
//   the owner leases 3, and 2 calls start     idle 1   running 2   leasedTotal 3   returned 0
//   the owner lowers the share to 0           idle 0   running 2   leasedTotal 3   returned 1
//   one call ends                             idle 0   running 1   leasedTotal 3   returned 2

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { endShare, setSlotShare } from '../../bucket/lease-rows.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { BucketOfCall, SlotReply, SlotReport } from '../protocol/share-messages.ts';
import type { ShareContext } from './share-context.ts';

export type SlotContext = Pick<ShareContext, 'buckets' | 'statuses' | 'keys' | 'tuning' | 'hurry'> & {
  /** The open shares of all shards, by bucket. */
  readonly slotShares: Map<BucketIndex, SlotShare>;
};

/** Reports one running call by a reserve request. Returns the function that ends the request. */
export type ReportRunning = (of: BucketOfCall) => () => void;

/** `row` is the index of the bucket in its table. */
type SlotShareName = { readonly number: number; readonly row: BucketIndex; readonly of: BucketOfCall };

export class SlotShare {
  readonly name: SlotShareName;
  calledAtMs: number;
  /** Whether the share is closed. It then has no slots, and its bucket may belong to another share. */
  isOver = false;
  readonly #context: SlotContext;
  #rule: LimitRule;
  #leasedTotal = 0;
  #returned = 0;
  #share = 0;
  #largest = 0;
  #acked = 0;
  #seq = 0;
  #reported = { atMs: Number.NEGATIVE_INFINITY, running: 0, largest: 0, returned: 0 };
  #hasReply = false;
  #isUrgent = false;
  /**
   * If the owner does not lease slots, each running call is reported as a reserve request. These functions end those
   * requests.
   */
  readonly #requests: (() => void)[] = [];

  /** The bucket must have no open reservation. */
  constructor(context: SlotContext, rule: LimitRule, name: SlotShareName, nowMs: number) {
    this.#context = context;
    this.#rule = rule;
    this.name = name;
    this.calledAtMs = nowMs;
    context.slotShares.set(name.row, this);
    context.statuses.setElsewhere(name.row, context.buckets.levelOf(name.row));
    setSlotShare(context.buckets, name.row, rule.shape.capacity);
    this.#hurry();
  }

  /** The number of leased slots that no call is using. */
  get idle(): number {
    return this.isOver ? 0 : this.#context.buckets.levelOf(this.name.row);
  }

  get running(): number {
    return this.#leasedTotal - this.#returned - this.idle;
  }

  get hasUnreportedReturns(): boolean {
    return this.#returned > this.#reported.returned;
  }

  /** Whether a call that needs this many slots can start on the share. */
  isLocal(units: number, nowMs: number): boolean {
    this.calledAtMs = nowMs;
    this.#largest = Math.max(this.#largest, this.running + units);
    return this.idle >= units;
  }

  /** Gives idle slots back to the owner if the sidecar holds more than its share. Call it whenever a call ends. */
  returnExcess(): void {
    const { running, idle } = this;
    for (const end of this.#requests.splice(running)) end();
    const excess = Math.min(idle, running + idle - this.#share);
    if (excess <= 0) return;
    this.#returned += excess;
    this.#context.buckets.chargeMore(this.name.row, excess);
    this.#context.statuses.addElsewhere(this.name.row, excess);
    this.#hurry();
  }

  /** Prevents new calls from starting on this share until the next reply. */
  recall(): void {
    this.#share = 0;
    this.returnExcess();
  }

  /** Applies an edit of the limit. A share sized for a higher `max` may be too large for the new one. */
  reshape(rule: LimitRule): void {
    if (rule.shape.capacity < this.#rule.shape.capacity) this.recall();
    this.#rule = rule;
    setSlotShare(this.#context.buckets, this.name.row, rule.shape.capacity);
  }

  /** Switches to a new owner or session. `reportRunning` is set if the new owner does not lease slots. */
  adopt(reportRunning: ReportRunning | undefined): void {
    this.#acked = 0;
    if (reportRunning === undefined) return;
    this.recall();
    while (this.#requests.length < this.running) this.#requests.push(reportRunning(this.name.of));
  }

  /** Whether the share must be reported now. `isSending` is true if a report is being sent anyway. */
  isDue(isSending: boolean, nowMs: number): boolean {
    // A new owner assumes that the first report lists everything that the sidecar has.
    if (this.#isUrgent || (isSending && this.#acked === 0)) return true;
    const { atMs, running, largest } = this.#reported;
    const isKnown = this.#hasReply && running === this.running && largest === this.#largest;
    const { slotHeartbeatMs, slotReportMs } = this.#context.tuning;
    // The owner replies at once about a share, but not to a request that it holds. So only the share shows its delay.
    return nowMs >= atMs + (isKnown && !isSending ? slotHeartbeatMs : slotReportMs);
  }

  /** Builds the report, which must be sent now. */
  report(nowMs: number): SlotReport {
    this.#seq += 1;
    this.#reported = { atMs: nowMs, running: this.running, largest: this.#largest, returned: this.#returned };
    this.#hasReply = false;
    this.#isUrgent = false;
    return {
      bucket: this.name.number,
      of: this.#acked === 0 ? this.name.of : undefined,
      seq: this.#seq,
      acked: this.#acked,
      leasedTotal: this.#leasedTotal,
      returned: this.#returned,
      level: this.idle,
      largest: this.#largest,
      isOver: this.isOver,
    };
  }

  /** Applies a reply. Returns true if the owner has processed the last report and there is nothing new to report. */
  applyReply(reply: SlotReply): boolean {
    this.#hasReply ||= reply.asOf === this.#seq;
    if (reply.number === 0) this.recall();
    else if (reply.number > this.#acked && !this.isOver) this.#apply(reply);
    return this.#hasReply && !this.#isUrgent;
  }

  /** Releases all slots. Running calls remain charged to the bucket, which reverts to an ordinary bucket. */
  close(): void {
    const { buckets, statuses } = this.#context;
    const { row } = this.name;
    const running = buckets.isOpen(row) ? this.running : 0;
    for (const end of this.#requests.splice(0)) end();
    endShare(buckets, row, this.#rule.shape);
    buckets.chargeMore(row, buckets.levelOf(row) - (this.#rule.shape.capacity - running));
    statuses.setElsewhere(row, undefined);
    this.#context.slotShares.delete(row);
    this.#returned = this.#leasedTotal;
    this.isOver = true;
    this.#hurry();
  }

  #apply({ number, leasedTotal, share, elsewhere }: SlotReply): void {
    const { buckets, statuses } = this.#context;
    // Report immediately, because calls at the owner may be waiting for this acknowledgement.
    if (share < this.#share) this.#hurry();
    // End the per-call requests: this owner counts the share, so it would otherwise count those calls twice.
    for (const end of this.#requests.splice(0)) end();
    buckets.chargeMore(this.name.row, this.#leasedTotal - leasedTotal);
    statuses.setElsewhere(this.name.row, elsewhere);
    this.#acked = number;
    this.#leasedTotal = leasedTotal;
    this.#share = share;
    this.returnExcess();
  }

  #hurry(): void {
    this.#isUrgent = true;
    this.#context.hurry();
  }
}
