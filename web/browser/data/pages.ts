// Polls a paginated list.

import { PAGE_ROWS } from '../../../core/page/spend-table.ts';
import { address } from './address.ts';
import { type Polled, usePolled } from './polled.ts';

export type Pages = {
  /** The page number, from 1. */
  readonly page: number;
  /** Rows on the pages before this one. */
  readonly skipped: number;
  /** Whether another page follows. Undefined until the list has loaded. */
  readonly hasNext: boolean | undefined;
};

/** Polls the page that the URL names. */
export function usePages<Value extends { readonly after: string | null }>(
  path: string,
  parameters: Readonly<Record<string, string>>,
): Polled<Value> & { readonly pages: Pages } {
  const page = Number(address.value.page || 1);
  const skipped = (page - 1) * PAGE_ROWS;
  const polled = usePolled<Value>(path, { ...parameters, after: String(skipped) });
  // While the next page is loading, `after` still refers to it.
  const hasNext = polled.value && Number(polled.value.after) > skipped;
  return { ...polled, pages: { page, skipped, hasNext } };
}
