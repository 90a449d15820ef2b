// Polls a paginated list.

import { useState } from 'preact/hooks';
import { type Polled, SLOW_MS, usePolled } from './polled.ts';

export type Pages = {
  /** Rows on the pages before this one. */
  readonly skipped: number;
  /** Page navigation, undefined if there is no such page. `next` takes the current page's row count. */
  readonly previous: (() => void) | undefined;
  readonly next: ((rows: number) => void) | undefined;
};

type PageCursor = { readonly after: string; readonly skipped: number };

/** Polls the shown page. A change of parameters goes back to the first page. */
export function usePages<Value extends { readonly after: string | null }>(
  path: string,
  parameters: Readonly<Record<string, string>>,
): Polled<Value> & { readonly pages: Pages } {
  const question = JSON.stringify(parameters);
  const [paging, setPaging] = useState({ question, cursors: [] as readonly PageCursor[] });
  if (paging.question !== question) setPaging({ question, cursors: [] });
  const cursors = paging.question === question ? paging.cursors : [];
  const { after, skipped } = cursors.at(-1) ?? { after: '', skipped: 0 };
  const polled = usePolled<Value>(path, { ...parameters, after }, SLOW_MS);
  const following = polled.value?.after ?? null;
  const goTo = (to: readonly PageCursor[]): void => setPaging({ question, cursors: to });
  const pages: Pages = {
    skipped,
    previous: cursors.length === 0 ? undefined : () => goTo(cursors.slice(0, -1)),
    // While the next page is loading, `following` still refers to it.
    next:
      following === null || following === after
        ? undefined
        : (rows) => goTo([...cursors, { after: following, skipped: skipped + rows }]),
  };
  return { ...polled, pages };
}
