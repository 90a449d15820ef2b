// A breakdown of the usage in a budget's saved record. It lets the next owner distinguish spent units from units that
// were only saved ahead, leased or reserved. See core/lease/owner/reconciliation.ts.

import { isMap, isNonNegativeInteger } from '../common/plain-value.ts';

/**
 * The state of one sidecar's share when the record was written. It contains the share's number, the `settled` value
 * from the sidecar's last report, and the units that the sidecar had leased or reserved.
 */
export type ShareMark = readonly [sidecar: string, share: number, settled: number, held: number];

export type SavedBooks = {
  /** The units used by finished calls, plus those written off. */
  readonly settled: number;
  /** The state of each share. Omitted if there are too many shares, or if they are unknown. */
  readonly marks?: readonly ShareMark[] | undefined;
  /** Set if nothing was saved ahead, and the sidecars in `marks` can account for all units beyond `settled`. */
  readonly isComplete?: true | undefined;
  /**
   * Units that were set aside during a restore. They stay set aside until all sidecars have reported their leased
   * units.
   */
  readonly margin?: number | undefined;
  /** The portion of `settled` that a restore has just written off. The next owner reports it as a write-off. */
  readonly restored?: number | undefined;
};

/** Validates JSON data as SavedBooks. */
export function isSavedBooks(data: unknown): data is SavedBooks {
  if (!isMap(data)) return false;
  const { settled, marks = [], margin = 0, restored = 0 } = data;
  return (
    [settled, margin, restored].every(isNonNegativeInteger) &&
    Array.isArray(marks) &&
    marks.every(isShareMark)
  );
}

function isShareMark(data: unknown): boolean {
  if (!Array.isArray(data)) return false;
  const [sidecar, share, settled, held] = data;
  return (
    typeof sidecar === 'string' &&
    isNonNegativeInteger(share) &&
    Number.isSafeInteger(settled) &&
    isNonNegativeInteger(held)
  );
}
