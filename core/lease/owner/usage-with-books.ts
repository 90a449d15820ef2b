// Adds the books of budgets to the usage that an owner saves. The next owner reconciles the sidecars' shares with them.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { DueUsage } from '../../key/durable-usage.ts';
import { findOutstanding, type OwnerAccounts } from './outstanding.ts';
import type { OwnerContext } from './owner-context.ts';

/** The state of an owner that the books are computed from. */
export type BookSources = OwnerAccounts & Pick<OwnerContext, 'books' | 'tuning'>;

/** Returns the usage for a write during the ownership. */
export function toInterimUsage(due: DueUsage, sources: BookSources): DueUsage {
  return withBooks(due, sources, false);
}

/** Returns the usage for the last write of an ownership. Omits the budgets whose saved record is exact already. */
export function toFinalUsage(exact: DueUsage, sources: BookSources): DueUsage {
  const { records, rows } = withBooks(exact, sources, true);
  const isChanged = records.map((record, at) => !sources.books.isSaved(rows[at] as BucketIndex, record));
  return {
    ...exact,
    records: records.filter((_, at) => isChanged[at]),
    rows: rows.filter((_, at) => isChanged[at]),
  };
}

function withBooks(due: DueUsage, sources: BookSources, isFinal: boolean): DueUsage {
  const { buckets } = sources.decider.ownerBuckets.tables;
  const { maxMarks, maxFinalMarks } = sources.tuning.budgets;
  const outstandingOf = findOutstanding(sources);
  const records = due.records.map((record, at) => {
    const row = due.rows[at] as BucketIndex;
    if (!buckets.isBudget(row)) return record;
    const outstanding = outstandingOf(row);
    const books = isFinal
      ? sources.books.toSaved(row, outstanding, maxFinalMarks)
      : sources.books.toSaved(row, { ...outstanding, isComplete: false }, maxMarks);
    return { ...record, books };
  });
  return { ...due, records };
}
