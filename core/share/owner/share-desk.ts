// All shares that the owner of a shard gives out: a book for each bucket, and the owner's own buckets without what is shared out.

import type { Call } from '../../call.ts';
import type { Slot } from '../../engine/bucket-table.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Ask, LeaseReport } from '../../quota/messages.ts';
import type { OwnerBuckets } from '../../quota/owner-buckets.ts';
import { toWholeCall } from '../../quota/shared-call.ts';
import type { ShareAnswer, ShareReport } from '../messages.ts';
import { isSpreadable, partOfShape } from '../spreadable.ts';
import { type Beginning, type Holding, ShareBook, type SharedLimit } from './share-book.ts';

/** `sweep` should be called this often. */
const SWEEP_MS = 150;

/** What one sidecar has of one bucket. */
export type LentPart = Holding & {
  readonly sidecar: string;
  readonly rule: LimitRule;
  /** The values of `rule.per`. */
  readonly key: readonly string[];
  readonly silentMs: number;
};

type Bucket = { readonly place: MutableBucket; readonly book: ShareBook };

/** Its rule is the newest. */
type MutableBucket = { rule: LimitRule; readonly slot: Slot };

/** A call that asks for limits. */
type AskingCall = Pick<Ask, 'rules' | 'cost'> & { readonly sidecar: string; readonly call: Call };

/** What an ask finds in the buckets that are shared out. */
export type AskedShares = {
  /** By slot: units that it must leave to others. */
  readonly kept: ReadonlyMap<Slot, number>;
  /** Until then others may give back what it lacks. */
  readonly comesByMs: number;
};

/** Times are whole monotonic milliseconds. */
export class ShareDesk {
  readonly #buckets: OwnerBuckets;
  /** A sidecar is to hear of its shares. */
  readonly #tell: (sidecar: string) => void;
  readonly #bySlot = new Map<Slot, Bucket>();
  /** By sidecar, and by its number for them. */
  readonly #shares = new Map<string, Map<number, Bucket>>();
  #spreadable: ReadonlySet<string> = new Set();
  readonly #emptyAtMs: number;
  /** Of each limit sidecars that were not heard yet have no more. */
  #strangePart: (rule: LimitRule) => number;
  #sweptMs: number;

  /** `hasStrangers`: an earlier owner may have given parts to sidecars that this one has not heard. `emptyAtMs`: see Beginning. */
  constructor(
    buckets: OwnerBuckets,
    tell: (sidecar: string) => void,
    { hasStrangers, emptyAtMs }: Pick<Beginning, 'emptyAtMs'> & { readonly hasStrangers: boolean },
    nowMs: number,
  ) {
    this.#buckets = buckets;
    this.#tell = tell;
    this.#emptyAtMs = emptyAtMs;
    this.#strangePart = () => (hasStrangers ? 1 : 0);
    this.#sweptMs = nowMs;
  }

  /** What each sidecar holds. `silentMs`: since its last report. */
  holdings(silentMs: (sidecar: string) => number): LentPart[] {
    const rules = new Set(Array.from(this.#bySlot.values(), ({ place }) => place.rule));
    const keys = new Map([...rules].flatMap((rule) => [...this.#buckets.keysOf(rule)]));
    return [...this.#shares.keys()].flatMap((sidecar) =>
      this.#bucketsWith(sidecar).flatMap(({ place: { rule, slot }, book }) => {
        const holding = book.holdingOf(sidecar);
        const key = keys.get(slot) ?? [];
        return holding === undefined ? [] : [{ ...holding, sidecar, rule, key, silentMs: silentMs(sidecar) }];
      }),
    );
  }

  /** When `sweep` has something to do. */
  get nextSweepMs(): number {
    return this.#bySlot.size === 0 ? Number.POSITIVE_INFINITY : this.#sweptMs + SWEEP_MS;
  }

  /** The rules have changed. Sidecars hear at once what they are to hold now: of a limit that is gone, nothing. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    this.#spreadable = new Set(rules.filter(isSpreadable).map(({ id }) => id));
    for (const bucket of this.#bySlot.values()) {
      const { place, book } = bucket;
      const rule = rules.find(({ id }) => id === place.rule.id);
      place.rule = rule ?? place.rule;
      const limit = toLimit(place.rule);
      book.reshape(rule === undefined ? { ...limit, part: { milliPerS: 0, burst: 0 } } : limit, nowMs);
    }
    for (const sidecar of this.#shares.keys()) this.#tell(sidecar);
  }

  /** A call is about to be decided. Sidecars that hold what it lacks are told to give it back. */
  asked(asking: AskingCall, nowMs: number): AskedShares {
    const kept = new Map<Slot, number>();
    let comesByMs = nowMs;
    for (const { place, book, units } of this.#bucketsOf(asking, nowMs)) {
      const asked = book.asked(asking.sidecar, units, nowMs);
      if (asked.kept > 0) kept.set(place.slot, asked.kept);
      comesByMs = Math.max(comesByMs, asked.comesByMs);
      for (const other of asked.recalled) this.#tell(other);
    }
    return { kept, comesByMs };
  }

  /** It was granted what it asked for. */
  granted(asking: AskingCall, nowMs: number): void {
    for (const { book, units } of this.#bucketsOf(asking, nowMs)) book.granted(asking.sidecar, units);
  }

  /** It does not fit, and is denied. */
  denied(asking: AskingCall, nowMs: number): void {
    for (const { book, units } of this.#bucketsOf(asking, nowMs)) book.denied(asking.sidecar, units, nowMs);
    this.#tell(asking.sidecar);
  }

  /** A sidecar says what it holds. */
  report(sidecar: string, reports: readonly ShareReport[], nowMs: number): void {
    const shares = this.#shares.get(sidecar) ?? new Map<number, Bucket>();
    this.#shares.set(sidecar, shares);
    for (const report of reports) {
      const { of, bucket: number } = report;
      const bucket = shares.get(number) ?? (of && this.#find(of.rule, toWholeCall(of.call), nowMs)?.bucket);
      if (bucket === undefined) continue;
      shares.set(number, bucket);
      const spent = bucket.book.report(sidecar, report, nowMs);
      this.#buckets.countUse(bucket.place.slot, spent, nowMs);
      if (!report.isOver) continue;
      shares.delete(number);
      bucket.book.gone(sidecar, nowMs);
    }
  }

  /** Leases to this sidecar what it should hold. After it was decided about the calls in its report. */
  lease(sidecar: string, nowMs: number): void {
    for (const { book } of this.#bucketsWith(sidecar)) book.lease(sidecar, nowMs);
  }

  /** A sidecar of an earlier version goes on with what an earlier owner lent to it, until that is over. */
  keep(sidecar: string, leases: readonly LeaseReport[], nowMs: number): void {
    for (const { before } of leases) {
      const bucket = before && this.#find(before.rule, toWholeCall(before.call), nowMs)?.bucket;
      if (before !== undefined) bucket?.book.keep(sidecar, before.part, nowMs);
    }
  }

  /** What this sidecar is to hold, as far as that is new; undefined while some of it is to be saved. */
  answersFor(sidecar: string, nowMs: number): ShareAnswer[] | undefined {
    const buckets = this.#bucketsWith(sidecar).filter(({ book }) => book.mustAnswer(sidecar));
    if (buckets.some(({ book }) => book.isUnsaved)) return undefined;
    return buckets.flatMap(({ book }) => book.answer(sidecar, nowMs) ?? []);
  }

  /** Every sidecar to which an earlier owner may have given a part was heard. */
  allHeard(nowMs: number): void {
    this.#strangePart = () => 0;
    for (const { book } of this.#bySlot.values()) book.allHeard(nowMs);
  }

  /** The sidecar is dead, or holds nothing any more. */
  gone(sidecar: string, nowMs: number): void {
    for (const { book } of this.#shares.get(sidecar)?.values() ?? []) book.gone(sidecar, nowMs);
    this.#shares.delete(sidecar);
  }

  /** Finds out who is cut off, and forgets what nobody holds. `strangePart`: of each limit sidecars that were not heard yet have no more. */
  sweep(strangePart: (rule: LimitRule) => number, nowMs: number): void {
    this.#sweptMs = nowMs;
    this.#strangePart = strangePart;
    for (const [slot, { place, book }] of this.#bySlot) {
      book.sweep(strangePart(place.rule), nowMs);
      if (!book.isIdle) continue;
      this.#bySlot.delete(slot);
      this.#buckets.keep(slot);
    }
  }

  /** A sidecar that forgot a bucket and uses it again has two numbers for it, of which the newer one counts. */
  #bucketsWith(sidecar: string): readonly Bucket[] {
    return [...new Set(this.#shares.get(sidecar)?.values())];
  }

  /** Those that are shared out, with the units that the call costs there. */
  #bucketsOf({ rules, call, cost }: AskingCall, nowMs: number): (Bucket & { readonly units: number })[] {
    return rules.flatMap((ruleId) => {
      const found = this.#find(ruleId, call, nowMs);
      return found === undefined ? [] : { ...found.bucket, units: cost[found.chargeAt] ?? 0 };
    });
  }

  #find(
    ruleId: string,
    call: Call,
    nowMs: number,
  ): { readonly bucket: Bucket; readonly chargeAt: number } | undefined {
    const found = this.#spreadable.has(ruleId) ? this.#buckets.find(ruleId, call, nowMs) : undefined;
    if (found === undefined) return undefined;
    const { rule, slot, chargeAt } = found;
    const known = this.#bySlot.get(slot);
    if (known !== undefined) return { bucket: known, chargeAt };
    const place = { rule, slot };
    const beginning = { strangePart: this.#strangePart(rule), emptyAtMs: this.#emptyAtMs };
    const book = new ShareBook(toLimit(rule), this.#buckets.freeUnitsOf(place), beginning, nowMs);
    this.#bySlot.set(slot, { place, book });
    return { bucket: { place, book }, chargeAt };
  }
}

function toLimit({ shape, maxWaitMs }: LimitRule): SharedLimit {
  return { part: partOfShape(shape), queues: maxWaitMs > 0 };
}
