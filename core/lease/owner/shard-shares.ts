// All shares of one shard at its owner. Routes reports to the accounts of each limit and bucket, and collects the
// answers for each sidecar.

import type { Slot } from '../../bucket/bucket-shape.ts';
import type { Call } from '../../call/call.ts';
import { chargeAtOf } from '../../chain/chain.ts';
import type { OwnerBuckets } from '../../decide/owner-buckets.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { LeaseReport } from '../protocol/old-lease-messages.ts';
import type { Ask } from '../protocol/reserve-messages.ts';
import type {
  EqualPartAnswer,
  EqualPartReport,
  ShareAnswer,
  ShareAnswers,
  ShareReport,
  ShareReports,
} from '../protocol/share-messages.ts';
import { toWholeCall } from '../protocol/shared-call.ts';
import { IDLE_GOOD_MS, isSpreadable } from '../protocol/shared-limit.ts';
import { BucketShares, type Death, type Holding } from './bucket-shares.ts';
import { FreeUnits, NOTHING_ELSEWHERE } from './free-units.ts';
import { LimitShares } from './limit-shares.ts';
import { HALF } from './rate-parts.ts';
import { SLOW_RECALL_MS } from './recall.ts';
import type { Takeover } from './takeover.ts';

/** `sweep` should be called this often. */
const SWEEP_MS = 150;
/** How often unused accounts of buckets are closed. */
const CLOSE_MS = 2_000;
/** Accounts take more memory than their bucket. Above this number, none are opened only to record a charge. */
const MANY_BOOKS = 4_096;
/**
 * A new owner stops waiting for a missing sidecar after this time. The kubelet may need 90 s to deliver a new CA to it.
 */
const UNHEARD_MS = 120_000;

/** One sidecar's share of one bucket, for views. `silentMs` is the time since the sidecar was last seen. */
export type LeasedPart = Holding & {
  readonly sidecar: string;
  readonly rule: LimitRule;
  /** The values of `rule.per`. */
  readonly key: readonly string[];
  readonly silentMs: number;
};

/** The fields of a reserve request that shares depend on. */
export type AskingCall = Pick<Ask, 'rules' | 'cost'> & { readonly sidecar: string; readonly call: Call };

/** What a reserve request can expect from the buckets that are leased as shares. */
export type AskedShares = {
  /** By slot: units that the request must leave for other sidecars. */
  readonly kept: ReadonlyMap<Slot, number>;
  /** Until this time, other sidecars may return the units that are missing. */
  readonly comesByMs: number;
  /**
   * A new sidecar's request lacks units of a lightly used rate, and a new owner does not know yet what is left. Older
   * sidecars can use their allowances meanwhile. A denial could be for use that never happened.
   */
  readonly isUnknown: boolean;
};

/** What `ShardShares` needs from the owner's sessions. */
export type Sidecars = {
  /** Schedules a reply with the sidecar's shares. */
  tell(sidecar: string): void;
  /** The weight of the sidecar's priority under this limit. */
  weightOf(sidecar: string, namespace: string, rule: LimitRule): number;
};

/** The shares of one sidecar, and the answers that are due to it. */
type Account = {
  /** By the sidecar's number for the share. */
  readonly books: Map<number, BucketShares>;
  readonly oldLeases: Set<BucketShares>;
  readonly dueBooks: Set<BucketShares>;
  readonly dueLimits: Set<LimitShares>;
  /** From its last report: closed shares, and allowances of limits that do not exist here. */
  closed: readonly number[];
  unknown: readonly EqualPartReport[];
  /** Answers for keys that have no bucket of their own here. */
  overflowed: ShareAnswer[];
};

/** Times are whole monotonic milliseconds. */
export class ShardShares {
  readonly #buckets: OwnerBuckets;
  readonly #takeover: Takeover;
  readonly #sidecars: Sidecars;
  /** By rule; undefined before the first policies. */
  #limits: ReadonlyMap<string, LimitShares> | undefined;
  /** Removed rules, for as long as a sidecar has a share of them. A rule may be added again. */
  readonly #retired = new Map<string, LimitShares>();
  readonly #books = new Map<Slot, BucketShares>();
  /** The one bucket of each limit that has no keys. */
  readonly #onlyBooks = new WeakMap<LimitShares, BucketShares>();
  /** When a share of an overflow bucket was last reported. */
  readonly #overflowedMs = new WeakMap<BucketShares, number>();
  readonly #accounts = new Map<string, Account>();
  #sweptMs: number;
  #closedMs: number;
  /** When a sidecar last reconnected. The units set aside for it are released a moment later. */
  #cameBackMs = Number.NEGATIVE_INFINITY;

  constructor(buckets: OwnerBuckets, takeover: Takeover, sidecars: Sidecars, nowMs: number) {
    this.#buckets = buckets;
    this.#takeover = takeover;
    this.#sidecars = sidecars;
    this.#sweptMs = nowMs;
    this.#closedMs = nowMs;
  }

  /** The shares of all sidecars. `silentMs` gives the time since a sidecar's last report. */
  holdings(silentMs: (sidecar: string) => number, nowMs: number): LeasedPart[] {
    const rules = new Set(Array.from(this.#books.values(), ({ of }) => of.rule));
    const keys = new Map([...rules].flatMap((rule) => [...this.#buckets.keysOf(rule)]));
    return [...this.#accounts].flatMap(([sidecar, { books }]) =>
      [...new Set(books.values())].flatMap((book) => {
        const holding = book.holdingOf(sidecar, nowMs);
        const key = keys.get(book.free.slot) ?? [];
        return holding === undefined
          ? []
          : { ...holding, sidecar, rule: book.of.rule, key, silentMs: silentMs(sidecar) };
      }),
    );
  }

  /** When `sweep` is due. */
  get nextSweepMs(): number {
    return this.#sweptMs + (this.#books.size === 0 ? CLOSE_MS : SWEEP_MS);
  }

  /** Applies new rules. Sidecars are notified at once of changed limits; their share of a removed one becomes 0. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    const before = new Map(Array.from(this.#limits?.values() ?? [], (of) => [of, of.limit]));
    this.#replaceLimits(rules);
    const isChanged = ({ of }: BucketShares): boolean =>
      before.get(of)?.burst !== of.limit.burst || before.get(of)?.perMs !== of.limit.perMs;
    for (const book of this.#books.values()) if (isChanged(book)) book.reshape(nowMs);
    for (const [sidecar, { books }] of this.#accounts)
      for (const book of books.values()) if (isChanged(book)) this.#notify(sidecar).dueBooks.add(book);
  }

  /** Call this before a reserve request is decided. Recalls shares from other sidecars if units are missing. */
  asked(asking: AskingCall, nowMs: number): AskedShares {
    const kept = new Map<Slot, number>();
    let comesByMs = nowMs;
    let isUnknown = false;
    for (const { book, units } of this.#booksOf(asking, nowMs)) {
      book.granter.note(asking.sidecar, asking.call, true);
      const asked = book.asked(asking.sidecar, units, nowMs);
      if (asked.kept > 0) kept.set(book.free.slot, asked.kept);
      comesByMs = Math.max(comesByMs, asked.comesByMs, this.#releasedByMs(book, units + asked.kept, nowMs));
      isUnknown ||= book.free.level < units + asked.kept && this.#isUnknown(book, asking.sidecar, nowMs);
      for (const other of asked.recalled) this.#notify(other).dueBooks.add(book);
    }
    return { kept, comesByMs, isUnknown };
  }

  /** See `LeaseGranter.recallAll`. */
  recallAll(slot: Slot, nowMs: number): boolean {
    const isRecalled = this.#books.get(slot)?.granter.recallAll(nowMs) === true;
    if (isRecalled) this.tellHolders(slot);
    return isRecalled;
  }

  /** Sends the status of this bucket to every sidecar that has a share of it. */
  tellHolders(slot: Slot): void {
    const book = this.#books.get(slot);
    if (book !== undefined)
      for (const sidecar of book.holders.keys()) this.#notify(sidecar).dueBooks.add(book);
  }

  /** Counts a granted reserve request. */
  granted(asking: AskingCall, nowMs: number): void {
    for (const { book, units } of this.#booksOf(asking, nowMs))
      book.granter.granted(asking.sidecar, units, nowMs);
  }

  /** Handles a reserve request that was denied because it did not fit. */
  denied(asking: AskingCall, nowMs: number): void {
    for (const { book, units } of this.#booksOf(asking, nowMs)) {
      book.granter.denied(asking.sidecar, units, nowMs);
      this.#notify(asking.sidecar).dueBooks.add(book);
    }
  }

  /** Applies a sidecar's report of its allowances and shares. */
  report(sidecar: string, { equalParts, shares }: ShareReports, nowMs: number): void {
    if (equalParts.length + shares.length === 0) return;
    const account = this.#notify(sidecar);
    account.unknown = equalParts.filter(({ rule }) => this.#limits?.has(rule) !== true);
    account.closed = shares.filter(({ isOver }) => isOver).map(({ bucket }) => bucket);
    account.overflowed = [];
    for (const report of equalParts) {
      const of = this.#limits?.get(report.rule);
      if (of === undefined) continue;
      if (report.acked === 0 && report.part > 0) this.#cameBackMs = nowMs;
      this.#chargeAll(of, of.report(sidecar, report, nowMs), nowMs);
      account.dueLimits.add(of);
      this.#notifyChanged(of);
    }
    for (const report of shares) this.#reportShare(sidecar, account, report, nowMs);
  }

  /** Tops up the shares that are due to this sidecar. Call it after the requests in its report are decided. */
  lease(sidecar: string, nowMs: number): void {
    for (const book of this.#accounts.get(sidecar)?.dueBooks ?? []) book.lease(sidecar, nowMs);
  }

  /** Counts the timed leases that a sidecar of an earlier version has from an earlier owner, until they expire. */
  keep(sidecar: string, leases: readonly LeaseReport[], nowMs: number): void {
    for (const { before } of leases) {
      const book = before && this.#find(before.rule, toWholeCall(before.call), nowMs);
      if (before === undefined || book === undefined) continue;
      book.keep(sidecar, before.part, nowMs);
      this.#accountOf(sidecar).oldLeases.add(book);
    }
  }

  /** Takes the answers that are due to this sidecar. Undefined while any of its leases is not saved. */
  takeAnswers(sidecar: string, nowMs: number): ShareAnswers | undefined {
    const account = this.#accountOf(sidecar);
    const { dueBooks, dueLimits, closed, unknown } = account;
    const books = [...dueBooks];
    if (books.some(({ free }) => free.isUnsaved)) return undefined;
    const equalParts = [...dueLimits].flatMap(
      (of) => of.answer(sidecar, this.#onlyBooks.get(of)?.isCalm(nowMs) ?? true, nowMs) ?? [],
    );
    const shares = books.flatMap((book) => book.answer(sidecar, nowMs) ?? []);
    shares.push(...account.overflowed.splice(0));
    dueBooks.clear();
    dueLimits.clear();
    account.closed = [];
    account.unknown = [];
    return { equalParts: [...equalParts, ...unknown.map(toNoPart)], shares, closed };
  }

  /** Call this once every sidecar that may have an allowance from an earlier owner has reported or is dead. */
  allHeard(nowMs: number): void {
    for (const of of this.#limits?.values() ?? []) this.#chargeAll(of, of.allHeard(nowMs), nowMs);
    this.#sweptMs = Number.NEGATIVE_INFINITY;
  }

  /** Removes a sidecar that died or holds nothing any more. */
  gone(sidecar: string, death: Death, nowMs: number): void {
    const account = this.#accounts.get(sidecar);
    if (account === undefined) return;
    this.#accounts.delete(sidecar);
    for (const book of account.books.values()) book.gone(sidecar, death, nowMs);
    for (const book of account.oldLeases)
      if (this.#books.get(book.free.slot) === book) book.keep(sidecar, NOTHING_ELSEWHERE.leases, nowMs);
    for (const of of [...(this.#limits?.values() ?? []), ...this.#retired.values()]) {
      this.#chargeAll(of, of.gone(sidecar, nowMs), nowMs);
      this.#notifyChanged(of);
    }
  }

  /**
   * Detects disconnected sidecars and closes unused accounts. `reported` is the number of sidecars that have reported.
   */
  sweep(heard: number, nowMs: number): void {
    this.#sweptMs = nowMs;
    for (const of of this.#limits?.values() ?? []) {
      of.parts.sweep(nowMs);
      if (this.#takeover.hasStrangers) of.assume(this.#takeover.strangePart(of.rule, heard, nowMs));
      this.#notifyChanged(of);
    }
    for (const book of this.#books.values()) book.sweep(nowMs);
    if (nowMs >= this.#closedMs + CLOSE_MS) this.#close(nowMs);
  }

  #replaceLimits(rules: readonly LimitRule[]): void {
    // Only the first rules can have allowances from an earlier owner.
    const hasUnheard = this.#limits === undefined && this.#takeover.hasStrangers;
    for (const [id, of] of this.#limits ?? []) this.#retired.set(id, of);
    const limits = new Map<string, LimitShares>();
    for (const rule of rules.filter(isSpreadable)) {
      const of = this.#retired.get(rule.id) ?? new LimitShares(rule, this.#takeover, hasUnheard);
      this.#retired.delete(rule.id);
      of.reshape(rule);
      limits.set(rule.id, of);
    }
    this.#limits = limits;
    for (const of of this.#retired.values()) of.reshape(rules.find(({ id }) => id === of.rule.id));
  }

  #close(nowMs: number): void {
    this.#closedMs = nowMs;
    for (const [slot, book] of this.#books) {
      if (this.#isOverflowing(book) || !book.close(nowMs)) continue;
      this.#books.delete(slot);
      this.#onlyBooks.delete(book.of);
      this.#buckets.unpin(slot);
    }
    if (this.#retired.size === 0) return;
    const used = new Set(Array.from(this.#books.values(), ({ of }) => of));
    for (const [id, of] of this.#retired) if (!used.has(of)) this.#retired.delete(id);
  }

  /** Do sidecars report shares of this overflow bucket? Its accounts do not track those. */
  #isOverflowing(book: BucketShares): boolean {
    return this.#sweptMs < (this.#overflowedMs.get(book) ?? Number.NEGATIVE_INFINITY) + IDLE_GOOD_MS;
  }

  #reportShare(
    sidecar: string,
    { books, dueBooks, overflowed }: Account,
    report: ShareReport,
    nowMs: number,
  ): void {
    const { of, bucket: number } = report;
    const known = books.get(number);
    const isOpen = known !== undefined && this.#books.get(known.free.slot) === known;
    const book = isOpen ? known : of && this.#find(of.rule, toWholeCall(of.call), nowMs);
    if (book === undefined) return;
    if (report.isOver) books.delete(number);
    else books.set(number, book);
    // Several shares of one sidecar may map to the same overflow bucket.
    if (this.#buckets.tables.keys.isOverflow(book.free.slot)) {
      book.charge(report.refilled - report.refilledKnown + Math.max(0, -report.level), nowMs);
      this.#overflowedMs.set(book, nowMs);
      overflowed.push(toNoShare(report, book.free));
      return;
    }
    this.#buckets.countUse(book.free.slot, book.report(sidecar, report, nowMs), nowMs);
    if (of !== undefined) book.granter.note(sidecar, toWholeCall(of.call), false);
    dueBooks.add(book);
  }

  /** Under a slow limit: until when a call waits for units that are set aside for sidecars that should report soon. */
  #releasedByMs({ of, free }: BucketShares, units: number, nowMs: number): number {
    if (!of.limit.isSlow || free.level >= units || free.level + free.aside < units)
      return Number.NEGATIVE_INFINITY;
    // While the whole limit is set aside, any wait that a denial announced would be wrong.
    if (of.unheardEqual === HALF) return nowMs + SWEEP_MS;
    return Math.max(this.#cameBackMs + SLOW_RECALL_MS, this.#takeover.heardByMs);
  }

  #isUnknown(book: BucketShares, sidecar: string, nowMs: number): boolean {
    const { of } = book;
    if (nowMs >= this.#takeover.startedAtMs + UNHEARD_MS || !of.isNewAmongOld(sidecar)) return false;
    // Under `Open`, a sidecar that stops waiting allows the call by itself.
    if (of.limit.isSlow || of.rule.shadow || of.rule.failureMode === 'Open' || !book.granter.isLight(nowMs))
      return false;
    const knownMs = Math.max(this.#cameBackMs + SLOW_RECALL_MS, of.emptyAtMs + of.limit.fillMs);
    return of.unheardEqual > 0 || nowMs < knownMs;
  }

  /** Charges every bucket of the limit, because it is unknown which bucket the units were spent from. */
  #chargeAll(of: LimitShares, spent: number, nowMs: number): void {
    const units = Math.floor(spent);
    if (units === 0) return;
    for (const slot of this.#buckets.keysOf(of.rule).keys()) {
      if (this.#books.size < MANY_BOOKS || this.#books.has(slot) || of.rule.per.length === 0) {
        this.#bookAt(of, slot, nowMs).charge(units, nowMs);
        continue;
      }
      // Saved with the key's next call. Writing all keys now would delay every grant of the shard.
      this.#buckets.tables.buckets.refill(slot, nowMs);
      this.#buckets.tables.buckets.chargeMore(slot, units);
    }
    of.lose(units, nowMs);
  }

  #accountOf(sidecar: string): Account {
    const account: Account = this.#accounts.get(sidecar) ?? {
      books: new Map(),
      oldLeases: new Set(),
      dueBooks: new Set(),
      dueLimits: new Set(),
      closed: [],
      unknown: [],
      overflowed: [],
    };
    this.#accounts.set(sidecar, account);
    return account;
  }

  #notify(sidecar: string): Account {
    this.#sidecars.tell(sidecar);
    return this.#accountOf(sidecar);
  }

  #notifyChanged(of: LimitShares): void {
    for (const sidecar of of.takeChanged()) this.#notify(sidecar).dueLimits.add(of);
  }

  /** The request's buckets that are leased as shares, with the call's cost in each. */
  #booksOf(
    { rules, call, cost }: AskingCall,
    nowMs: number,
  ): { readonly book: BucketShares; readonly units: number }[] {
    return rules.flatMap((ruleId) => {
      const book = this.#find(ruleId, call, nowMs);
      return book === undefined
        ? []
        : { book, units: Math.min(cost[chargeAtOf(book.of.rule)] ?? 0, book.of.limit.burst) };
    });
  }

  #find(ruleId: string, call: Call, nowMs: number): BucketShares | undefined {
    const of = this.#limits?.get(ruleId);
    return of && this.#bookAt(of, this.#buckets.tables.keys.slotOf(of.rule, call, nowMs), nowMs);
  }

  #bookAt(of: LimitShares, slot: Slot, nowMs: number): BucketShares {
    const known = this.#books.get(slot);
    if (known !== undefined) return known;
    const weightOf = (id: string, namespace: string): number =>
      this.#sidecars.weightOf(id, namespace, of.rule);
    const book = new BucketShares(of, new FreeUnits(this.#buckets.tables, slot, of), weightOf, nowMs);
    this.#buckets.pin(slot);
    this.#books.set(slot, book);
    if (of.rule.per.length === 0) this.#onlyBooks.set(of, book);
    return book;
  }
}

/** An answer without a share, so that every call is reserved at the owner. It also clears the sidecar's debt. */
function toNoShare(
  { bucket, session, acked, seq, leasedTotal, level }: ShareReport,
  free: FreeUnits,
): ShareAnswer {
  return {
    ...{ bucket, session, number: acked + 1, asOf: seq, leasedTotal: leasedTotal + Math.max(0, -level) },
    ...{ part: 0, share: 0, goodMs: IDLE_GOOD_MS, isCalm: false, deniedUnits: 0, denyMs: 0, turnMs: 0 },
    ...{ periodEndMs: free.periodEndMs, elsewhere: Math.max(0, free.level) },
  };
}

/** An allowance of 0, so that a sidecar with outdated policies cannot fall back on a removed limit. */
function toNoPart({ rule, session, acked }: EqualPartReport): EqualPartAnswer {
  return { rule, session, number: acked + 1, part: 0, goodMs: IDLE_GOOD_MS, isCalm: false, silentMs: 0 };
}
