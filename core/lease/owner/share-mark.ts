// The snapshot of one share that is stored in a budget's saved record.

import type { ShareMark } from '../../key/saved-books.ts';
import type { ShareAccount } from './lease-granter.ts';

/** Builds the snapshot (mark) of a share. `granted` is the number of units in the sidecar's open reserve requests. */
export function toMark(account: ShareAccount, granted: number): ShareMark {
  return [account.id, account.report.bucket, account.report.settled ?? 0, unsettledOf(account) + granted];
}

/** The units that a share holds, or that its running calls may refund. */
export function unsettledOf({ leased, report }: ShareAccount): number {
  return leased + (report.open ?? 0);
}
