// The units of one budget that are charged, but that neither a call nor a lease is known to account for: what an earlier
// owner had saved ahead, leased or reserved, and the share of a sidecar that is restarting. See test/models/books.pml.
//
//   charged = settled + open reservations + leased + unconfirmed
//
// Here and in a saved record, `settled` includes the write-offs.
//
// Each sidecar's first report confirms what it holds, and what it has used since its mark. If the record is exact, the
// rest of that mark's units is certainly unspent, and returns to the budget. What remains once all sidecars have
// reported is written off.
//
// Example: an owner saved 150, of which 40 were settled. A sidecar held 100, and had settled 40. Then the owner crashed.
//
//   the next owner starts                             charged 150   settled 40   leased  0   unconfirmed 110
//   the sidecar holds 96, and has settled 47 in all   charged 150   settled 47   leased 96   unconfirmed   7
//   no sidecar is missing: 7 are written off          charged 150   settled 54   leased 96   unconfirmed   0

import type { WriteOffCause } from '../../budgets/write-off.ts';
import type { SavedBooks, ShareMark } from '../../key/saved-books.ts';
import type { ShareReport } from '../protocol/share-messages.ts';

/** Units to write off. `holder` is set if they are known to belong to one sidecar or cluster. */
export type Remainder = {
  readonly cause: WriteOffCause;
  readonly units: number;
  readonly holder?: string | undefined;
};

export class Reconciliation {
  /**
   * The reconciliation must stay open until this time, because a sidecar that the owner does not know about may still
   * report.
   */
  notBeforeMs = Number.NEGATIVE_INFINITY;
  /** The units that a restore has set aside. They return to the budget unless sidecars report them. */
  readonly margin: number;
  /** The saved share snapshots (marks) that no report has confirmed yet, by sidecar. */
  readonly #marks: Map<string, ShareMark>;
  /**
   * True if the saved record had a snapshot (mark) of every share. In that case, a share without a snapshot was opened
   * after the record was saved.
   */
  readonly #hasAllMarks: boolean;
  /** The cause to record when writing off units that cannot be attributed to a sidecar. */
  readonly #cause: WriteOffCause;
  #units: number;
  /**
   * Whether each mark states exactly what its share had. This requires that the owner that saved the record could
   * account for every unit, and that no other owner has served the shard since.
   */
  readonly #isExact: boolean;
  /**
   * Units used by shares that are not in the saved record. They may already have been counted, so they never cause a
   * charge.
   */
  #claimed = 0;
  /** Units leased to shares that are not in the saved record. A restarted sidecar has resumed those units. */
  #resumed = 0;

  /**
   * `used` is the usage in the saved record. `isFinal` is true if no owner has changed the budget since that record was
   * written.
   */
  constructor(used: number, books: SavedBooks, isFinal: boolean) {
    this.#units = Math.max(0, used - books.settled);
    this.#marks = new Map(books.marks?.map((mark) => [mark[0], mark]));
    this.#hasAllMarks = books.marks !== undefined;
    this.margin = books.margin ?? 0;
    this.#cause = (books.restored ?? books.margin) === undefined ? 'owner-change' : 'restore';
    this.#isExact = isFinal && books.isComplete === true;
  }

  get unconfirmed(): number {
    return Math.max(0, this.#units - this.#claimed);
  }

  /** The number of shares that no report has confirmed yet. Infinity if the saved record did not list them. */
  get markCount(): number {
    return this.#hasAllMarks ? this.#marks.size : Number.POSITIVE_INFINITY;
  }

  /** The marks of those shares, for the next owner. */
  get marks(): readonly ShareMark[] {
    return [...this.#marks.values()];
  }

  /** Whether `marks` account exactly for all unconfirmed units. */
  get isComplete(): boolean {
    return this.#isExact && this.#units <= heldIn(this.marks);
  }

  /** True if a sidecar's last report could still confirm a share. */
  get hasMarks(): boolean {
    return this.#marks.size > 0;
  }

  /** True if this share existed when the record was written. */
  hasMark(sidecar: string, { bucket }: ShareReport): boolean {
    return this.#marks.get(sidecar)?.[1] === bucket;
  }

  /**
   * Applies the first report of a share. Returns how many of the reported units were never charged, or a negative number
   * for units that return to the budget. `mayReturn` is false if the report may understate the usage in this period.
   */
  confirm(sidecar: string, report: ShareReport, mayReturn: boolean): number {
    const [, , settledBefore = 0, held = 0] = this.#marks.get(sidecar) ?? [];
    const { open = 0, settled = 0 } = report;
    if (this.hasMark(sidecar, report)) {
      this.#marks.delete(sidecar);
      const units = report.level + open + settled - settledBefore;
      if (!this.#isExact) return this.#deduct(units);
      // A share that was closed before the shutdown omits granted calls that were still running.
      const isComplete = mayReturn && (!report.isOver || report.released !== undefined);
      return units - this.#take(isComplete ? held : Math.min(held, units));
    }
    // An earlier owner may already have closed this share, if its acknowledgement never reached the sidecar.
    if (report.isOver) return 0;
    this.#claimed += Math.max(0, this.#hasAllMarks ? settled : report.spentUnknown);
    this.#resumed += Math.max(0, report.level);
    return this.#deduct(Math.max(0, report.level) + open);
  }

  /** Adds the share of a restarting sidecar, because the new process may resume that share. */
  addRestarting(mark: ShareMark): void {
    const [sidecar, , , held] = mark;
    this.#marks.set(sidecar, mark);
    this.#units += held;
  }

  /** Removes the share of a sidecar that died without reporting. Returns how many of its `units` are unconfirmed. */
  removeLost(sidecar: string, units: number): number {
    const mark = this.#marks.get(sidecar);
    // The sidecar's share was closed and settled after `units` were last saved.
    if (mark === undefined && this.#hasAllMarks) return 0;
    this.#marks.delete(sidecar);
    const [, , , held = units] = mark ?? [];
    return this.#take(this.#isExact ? held : units);
  }

  /** Splits the unconfirmed units into returned and written-off amounts. Call it once no sidecar is missing. */
  close(): { readonly returned: number; readonly remainders: readonly Remainder[] } {
    const { marks } = this;
    const returned = Math.min(this.unconfirmed, this.margin);
    const rest = this.unconfirmed - returned;
    const isRestart = this.#resumed > 0;
    const ofSidecars = Math.min(rest, Math.max(0, heldIn(marks) - this.#resumed));
    const holder = marks.length === 1 ? marks[0]?.[0] : undefined;
    return {
      returned,
      remainders: [
        { cause: isRestart ? 'sidecar-restart' : 'sidecar-lost', units: ofSidecars, holder },
        { cause: this.#cause, units: rest - ofSidecars },
      ],
    };
  }

  /** Confirms `units`, and returns how many of them exceed the unconfirmed units. */
  #deduct(units: number): number {
    return units - this.#take(units);
  }

  /** Removes up to `units` from the unconfirmed units, and returns the number removed. */
  #take(units: number): number {
    const taken = Math.min(units, this.#units);
    this.#units -= taken;
    return taken;
  }
}

function heldIn(marks: readonly ShareMark[]): number {
  return marks.reduce((sum, [, , , held]) => sum + held, 0);
}
