// A sidecar's shares of the concurrency limits in one shard. They are not persisted, because running calls end when the
// process exits. Invariant: all of them fit into one report, so a new owner learns of them together.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Call } from '../../call/call.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { nameLengthOf, REPORT_BOUNDS } from '../protocol/reserve-messages.ts';
import type { SlotReply, SlotReport } from '../protocol/share-messages.ts';
import { toSharedCall } from '../protocol/shared-call.ts';
import { type ReportRunning, type SlotContext, SlotShare } from './slot-share.ts';

export class SlotHolder {
  readonly #context: SlotContext;
  /** The shares, keyed by share number. A closed share stays here until the owner acknowledges the closure. */
  readonly #shares = new Map<number, SlotShare>();
  #rules = new Map<string, LimitRule>();
  /** Whether the owner leases slots. Undefined before the first reply. */
  #ownerLeases: boolean | undefined;
  #lastNumber = 0;
  #textLength = 0;

  constructor(context: SlotContext) {
    this.#context = context;
  }

  /** Whether the shard has a limit whose slots can be leased. */
  get hasLimits(): boolean {
    return this.#rules.size > 0;
  }

  /** Whether the next report gives slots back. */
  get hasUnreportedReturns(): boolean {
    return this.#ownerLeases === true && this.all.some((share) => share.hasUnreportedReturns);
  }

  /** Whether this sidecar has leased slots of the rule, under any key. */
  hasLeasedSlots({ id }: LimitRule): boolean {
    return (
      this.#rules.has(id) &&
      this.all.some((share) => share.name.of.rule === id && share.idle + share.running > 0)
    );
  }

  /** Applies the shard's active limits whose slots can be leased. */
  apply(rules: readonly LimitRule[]): void {
    this.#rules = new Map(rules.map((rule) => [rule.id, rule]));
    for (const share of this.all) {
      const id = share.name.of.rule;
      if (!this.#rules.has(id)) share.recall();
      // Look up the rule even if it is no longer leasable, because the bucket reverts to the rule's shape when the
      // share closes.
      const rule = this.#context.keys.ruleOf(id);
      if (rule !== undefined) share.reshape(this.#context.keys.ruleAt(rule, share.name.row));
    }
  }

  /** Whether the call can start on a leased slot of this bucket. Opens a share if there is none yet. */
  isLocal(
    { rule, row, call }: { readonly rule: LimitRule; readonly row: BucketIndex; readonly call: Call },
    units: number,
    nowMs: number,
  ): boolean {
    if (!this.#rules.has(rule.id)) return false;
    const share = this.#context.slotShares.get(row) ?? this.#add(rule, row, call, nowMs);
    return share?.isLocal(units, nowMs) === true;
  }

  /** Switches to a new owner or session. `reportRunning` is set if the new owner does not lease slots. */
  adopt(reportRunning: ReportRunning | undefined): void {
    this.#ownerLeases = reportRunning === undefined;
    for (const share of this.#shares.values()) {
      if (share.isOver) this.#delete(share);
      else share.adopt(reportRunning);
    }
  }

  /** Schedules reports. Also closes each share that can no longer get slots, once its calls have ended. */
  tick(nowMs: number): void {
    for (const share of this.#shares.values()) {
      const isRetired = this.#ownerLeases === false || !this.#rules.has(share.name.of.rule);
      if (isRetired) this.#closeIfUnused(share);
      if (this.#ownerLeases !== true && share.isOver) this.#delete(share);
      if (this.#ownerLeases === true && share.isDue(false, nowMs)) this.#context.hurry();
    }
  }

  /** Consumes the slot reports for the next message, which must be sent now. */
  takeReports(nowMs: number): SlotReport[] {
    if (this.#ownerLeases !== true) return [];
    const due = [...this.#shares.values()].filter((share) => share.isDue(true, nowMs));
    return due.map((share) => share.report(nowMs));
  }

  applyReplies(replies: readonly SlotReply[], nowMs: number): void {
    for (const reply of replies) {
      const share = this.#shares.get(reply.bucket);
      if (share?.applyReply(reply) !== true) continue;
      if (share.isOver) this.#delete(share);
      // Close only right after a reply, because the next call could not get a new share if the owner were unavailable.
      else if (nowMs >= share.calledAtMs + this.#forgetMs) this.#closeIfUnused(share);
    }
  }

  get all(): readonly SlotShare[] {
    return [...this.#shares.values()].filter(({ isOver }) => !isOver);
  }

  get #forgetMs(): number {
    const isCrowded =
      2 * this.#shares.size > REPORT_BOUNDS.slotShares || 2 * this.#textLength > REPORT_BOUNDS.slotText;
    return isCrowded ? this.#context.tuning.crowdedUnusedMs : this.#context.tuning.unusedMs;
  }

  #add(rule: LimitRule, row: BucketIndex, call: Call, nowMs: number): SlotShare | undefined {
    // Calls allowed under `failureMode: Open` do not use leased slots.
    if (this.#ownerLeases === false || this.#context.buckets.isOpen(row)) return undefined;
    if (this.#shares.size >= REPORT_BOUNDS.slotShares) return undefined;
    const of = { rule: rule.id, call: toSharedCall(call, [rule]) };
    if (this.#textLength + nameLengthOf(of) > REPORT_BOUNDS.slotText) return undefined;
    this.#lastNumber += 1;
    this.#textLength += nameLengthOf(of);
    const share = new SlotShare(this.#context, rule, { number: this.#lastNumber, row, of }, nowMs);
    this.#shares.set(this.#lastNumber, share);
    return share;
  }

  #closeIfUnused(share: SlotShare): void {
    if (!share.isOver && !this.#context.buckets.isOpen(share.name.row)) share.close();
  }

  #delete({ name }: SlotShare): void {
    this.#shares.delete(name.number);
    this.#textLength -= nameLengthOf(name.of);
  }
}
