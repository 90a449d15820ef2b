// Saves a decider's usage in a state folder, and shares it with the other processes that use the folder.
//
// Each step is one short transaction, which other processes see at once. It reaches the disk later, together with the
// steps of other calls, and an allowed call waits for that (sidecar/steps/saved-usage.ts).
//
// core/key/machine-usage.ts computes what must be saved. `sidecar/state/usage/` implements the storage.

import type { SavedUsage } from '../../core/bucket/saved-usage.ts';
import type { Decider } from '../../core/decide/decider.ts';
import type { FinalDecision, Preview } from '../../core/decide/decision.ts';
import { denyUnsaved } from '../../core/decide/deny.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { BucketName } from '../../core/key/key-name.ts';
import type { MachineReader, MachineRecord } from '../../core/key/machine-buckets.ts';
import type { MachineUsage } from '../../core/key/machine-usage.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { ClockedDecider, DeciderClock } from './decider-clock.ts';

/** A bucket in the storage. `saved` is set for a budget. */
export type SavedBucket = { readonly name: BucketName; readonly saved: SavedUsage | undefined };

/** The storage of machine-wide limits. Only one process may decide or settle at a time. No method throws. */
export interface UsageStorage {
  /** It is injected, so that a sidecar in a pod does not load it. */
  readonly Machine: typeof MachineUsage;
  /** Whether any rule has been machine-wide so far. */
  readonly isOn: boolean;
  /** Whether the last failure means that saved usage is lost, so that waiting does not help. */
  readonly isLost: boolean;
  /** Use it only between `begin` and `end`. */
  readonly reader: MachineReader;
  /** Call before these rules are enforced. */
  activate(rules: readonly LimitRule[]): void;
  /**
   * Takes the lock until `end`. `isChanged` means that any bucket may have changed. Returns undefined on failure, in
   * which case `end` must not be called.
   */
  begin(): { readonly isChanged: boolean } | undefined;
  /** Yields the saved buckets of a rule in small pages. */
  bucketsOf(rule: LimitRule): Iterable<readonly SavedBucket[]>;
  /** Saves atomically and releases the lock. Returns false on failure. */
  end(records: readonly MachineRecord[]): boolean;
  /** Resolves to true once everything that was saved so far is on disk, or to false on failure. */
  sync(): Promise<boolean>;
  /** Like `sync`, but it blocks. */
  syncNow(): boolean;
}

/** Saved buckets are restored in the background, about this many at a time and with this pause between. */
const RESTORED_ROWS = 300;
const RESTORE_PAUSE_MS = 20;

/** Wrap each use of the decider's buckets in `locked`. Without storage, the step simply runs. */
export class UsagePersistence {
  readonly #decider: Decider;
  readonly #clock: Clock;
  readonly #deciderClock: DeciderClock;
  readonly #storage: UsageStorage | undefined;
  /** The ids of the active rules whose buckets have been restored, or are waiting for that. */
  #knownIds: ReadonlySet<string> = new Set();
  /** The pages that remain to be restored, for each rule. */
  readonly #unrestored: Iterator<readonly SavedBucket[]>[] = [];
  #restoreTimer: Timer | undefined;
  #isInStep = false;
  /** Whether the storage may have changed since `refresh` last listed its buckets. */
  #mayLackKeys = false;

  constructor({ decider, clock, deciderClock }: ClockedDecider, storage: UsageStorage | undefined) {
    this.#decider = decider;
    this.#clock = clock;
    this.#deciderClock = deciderClock;
    this.#storage = storage;
  }

  /** True if other processes may spend some of the active limits too. */
  get isShared(): boolean {
    return this.#storage?.isOn === true;
  }

  /**
   * Call after the decider has applied these rules. A call loads its own buckets, so it never waits for the others. They
   * are restored only for the views and for the bounds on keys.
   */
  activate(rules: readonly LimitRule[]): void {
    const storage = this.#storage;
    if (storage === undefined) return;
    storage.activate(rules);
    const saved = rules.filter(({ isMachineWide }) => isMachineWide);
    for (const rule of saved)
      if (!this.#knownIds.has(rule.id)) this.#unrestored.push(storage.bucketsOf(rule)[Symbol.iterator]());
    this.#knownIds = new Set(saved.map(({ id }) => id));
    this.#restoreSome();
  }

  /** Starts loading what other processes have saved since, including their new keys. Call it before building a view. */
  refresh(): void {
    const storage = this.#storage;
    if (!storage?.isOn || this.#unrestored.length > 0) return;
    this.locked(() => this.#decider.machine?.sweep());
    if (!this.#mayLackKeys) return;
    this.#mayLackKeys = false;
    for (const rule of this.#decider.policySet?.rules ?? [])
      if (rule.isMachineWide) this.#unrestored.push(storage.bucketsOf(rule)[Symbol.iterator]());
    this.#restoreSome();
  }

  /** Runs `step` with the lock on the storage, and saves the result. Nested steps are saved with the outermost one. */
  locked<T>(step: () => T): T {
    const [storage, { machine }] = [this.#storage, this.#decider];
    if (this.#isInStep || !storage?.isOn || machine === undefined) return step();
    const begun = storage.begin();
    let records: readonly MachineRecord[] = [];
    this.#isInStep = true;
    try {
      // Without the lock, nothing is saved. `unlessUnsaved` then denies every call that is charged to a saved limit.
      if (begun === undefined) return step();
      this.#mayLackKeys ||= begun.isChanged;
      this.#decider.beginStep(storage.reader, begun.isChanged, this.#deciderClock.nowMs());
      const result = step();
      records = machine.due(this.#deciderClock.nowMs());
      return result;
    } finally {
      this.#isInStep = false;
      if (begun !== undefined && storage.end(records)) machine.written(records);
    }
  }

  /** Returns the decision, or a denial if the call was allowed but its charge could not be saved. */
  unlessUnsaved(decision: FinalDecision, callerHash: () => number): FinalDecision {
    if (decision.kind !== 'allow') return decision;
    if (this.#decider.machine?.isUnsaved(decision.chain.rows, decision.chain.rules) !== true) return decision;
    const denial = this.denyUnsaved(callerHash());
    this.locked(() => this.#decider.settle(decision.reservation, UNSENT, this.#deciderClock.nowMs()));
    return { kind: 'deny', denial };
  }

  /** Runs a dry run with the lock. Returns a denial if `unlessUnsaved` would deny the real call. */
  preview(check: () => Preview, callerHash: () => number): Preview {
    const { machine } = this.#decider;
    const [preview, isUnknown] = this.locked(() => {
      const result = check();
      return [result, result.chain && machine?.isUnknown(result.chain.rows, result.chain.rules)] as const;
    });
    if (preview.kind === 'deny') return preview;
    const { chain } = preview;
    const isDenied = isUnknown || machine?.isUnsaved(chain.rows, chain.rules);
    return isDenied ? { kind: 'deny', chain, denial: this.denyUnsaved(callerHash()) } : preview;
  }

  /** The denial of a call whose usage is not saved. */
  denyUnsaved(callerHash: number): Denial {
    return denyUnsaved(callerHash, this.#storage?.isLost === true);
  }

  /** See `UsageStorage.sync`. */
  sync(): Promise<boolean> {
    return this.#storage?.sync() ?? Promise.resolve(true);
  }

  /** See `UsageStorage.syncNow`. */
  syncNow(): boolean {
    return this.#storage?.syncNow() ?? true;
  }

  /** Stops restoring buckets. */
  close(): void {
    this.#restoreTimer?.cancel();
  }

  #restoreSome(): void {
    this.#restoreTimer?.cancel();
    if (this.#unrestored.length === 0) return;
    this.locked(() => {
      for (let rows = 0; rows < RESTORED_ROWS && this.#unrestored.length > 0;) {
        const page = this.#unrestored[0]?.next();
        if (page?.done !== false) this.#unrestored.shift();
        const buckets = page?.value ?? [];
        for (const { name, saved } of buckets) this.#decider.restore(name, saved, this.#deciderClock.nowMs());
        rows += 1 + buckets.length;
      }
    });
    this.#restoreTimer = this.#clock.after(RESTORE_PAUSE_MS, () => this.#restoreSome()).unref();
  }
}
