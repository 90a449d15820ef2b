// Connects a governor to the usage in a state folder. Failures are reported instead of thrown, because they must deny
// only the calls that depend on saved usage.

import type { BucketName } from '../../../core/key/key-name.ts';
import type { MachineReader, MachineRecord } from '../../../core/key/machine-buckets.ts';
import { MachineUsage } from '../../../core/key/machine-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { warnOfFutureUsage } from '../../../lib/runtime/clock-watch.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { type Problem, toProblem } from '../../../lib/runtime/problem.ts';
import { LostFile } from '../../../lib/state-file/manifest.ts';
import type { SavedBucket, UsageStorage } from '../../call/usage-persistence.ts';
import type { SqliteFile } from '../sqlite-file.ts';
import { UsageStore } from './usage-store.ts';

export type FolderStorageParts = {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: Pick<Log, 'warn'>;
  /** See `UsageStore`. */
  readonly outerPids?: readonly number[] | undefined;
  /** Returns the reason why the saved usage of this rule cannot be trusted yet, if there is one. */
  readonly findUnknown?: ((ruleId: string) => Problem | undefined) | undefined;
  /** Called before the lock is taken. */
  readonly beforeStep?: (() => void) | undefined;
  /** Called for each failure. `isFirst` is true for the first one since the last success. */
  onFailure(problem: Problem, isFirst: boolean): void;
  onRecovery(): void;
};

export class FolderStorage implements UsageStorage {
  readonly Machine = MachineUsage;
  /** Set by the first rule that is saved. Until then, the folder is not accessed. */
  isOn = false;
  isLost = false;
  readonly #file: SqliteFile;
  readonly #store: UsageStore;
  readonly #parts: FolderStorageParts;
  /** The connection of the file that failed last; undefined while saving works. */
  #failedConnection: number | undefined;
  #hasWarned = false;

  // A bucket that cannot be read does not abort the step. Only the calls under that bucket are denied.
  readonly reader: MachineReader = {
    budgetOf: (name) => this.#read(name, () => this.#store.budgetOf(name)),
    rateOf: (name) => this.#read(name, () => this.#store.rates.find(name)),
    slotsOf: (name) => this.#read(name, () => this.#store.slotsOf(name)),
  };

  /** `file` has the layout `USAGE_LAYOUT`. */
  constructor(file: SqliteFile, parts: FolderStorageParts) {
    this.#file = file;
    this.#store = new UsageStore(file, parts.clock, parts.outerPids ?? []);
    this.#parts = parts;
  }

  /** Whether the last attempt to save has failed. */
  get isFailing(): boolean {
    return this.#failedConnection !== undefined;
  }

  activate(rules: readonly LimitRule[]): void {
    this.isOn ||= rules.some(({ isMachineWide }) => isMachineWide);
    this.#store.rates.activate(new Set(rules.map(({ id }) => id)));
    this.invalidate();
  }

  /** Makes the governor load its buckets again. */
  invalidate(): void {
    this.#store.invalidate();
  }

  begin(): { readonly isChanged: boolean } | undefined {
    this.#parts.beforeStep?.();
    return this.#try(() => ({ isChanged: this.#store.begin() }));
  }

  *bucketsOf(rule: LimitRule): Iterable<readonly SavedBucket[]> {
    try {
      for (const page of this.#store.bucketsOf(rule)) {
        const usage = page.flatMap(({ saved }) => saved ?? []);
        if (!this.#hasWarned)
          this.#hasWarned = warnOfFutureUsage(usage, this.#parts.clock.wallMs(), this.#parts.log);
        yield page;
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  end(records: readonly MachineRecord[]): boolean {
    if (!this.#succeeds(() => this.#store.end(records))) return false;
    if (records.some(needsSync)) void this.sync();
    // A step that writes nothing also succeeds on a full disk, so it proves a recovery only if the file was reopened.
    if (this.isFailing && (records.length > 0 || this.#failedConnection !== this.#file.connections)) {
      this.#failedConnection = undefined;
      this.#parts.onRecovery();
    }
    return true;
  }

  sync(): Promise<boolean> {
    return this.#file.sync().then(
      () => true,
      (error: unknown) => this.#fail(error) ?? false,
    );
  }

  syncNow(): boolean {
    return !this.isOn || this.#succeeds(() => this.#file.syncNow());
  }

  close(): void {
    if (this.isOn) this.#try(() => this.#store.leave());
    this.isOn = false;
    this.#file.close();
  }

  #read<Result>({ ruleId }: BucketName, find: () => Result): Result | undefined {
    const unknown = this.#parts.findUnknown?.(ruleId);
    if (unknown === undefined) return this.#try(find);
    this.isLost = unknown instanceof LostFile;
    return undefined;
  }

  #succeeds(step: () => void): boolean {
    return this.#try(() => step() ?? true) === true;
  }

  #try<Result>(step: () => Result): Result | undefined {
    try {
      return step();
    } catch (error) {
      return this.#fail(error);
    }
  }

  #fail(error: unknown): undefined {
    this.isLost = error instanceof LostFile;
    this.#parts.onFailure(toProblem(error), !this.isFailing);
    this.#failedConnection = this.#file.connections;
  }
}

/** Slots are free after a restart anyway, and a refund can wait for the next sync. */
function needsSync(record: MachineRecord): boolean {
  return record.kind === 'rate' || (record.kind === 'budget' && !record.isRefund);
}
