import type { Pages } from '../data/pages.ts';
import { formatInteger } from '../words/amounts.ts';

type PagerProps = { readonly pages: Pages; readonly rows: number; readonly count?: number };

/**
 * Shows Previous and Next buttons if a list has more than one page. The buttons are never `disabled`, because a
 * disabled button loses keyboard focus.
 */
export function Pager({ pages: { skipped, previous, next }, rows, count }: PagerProps) {
  if (previous === undefined && next === undefined) return null;
  return (
    <div class="pager">
      <span>
        {formatInteger(skipped + 1)}–{formatInteger(skipped + rows)}
        {count !== undefined && ` of ${formatInteger(count)}`}
      </span>
      <button type="button" class="link shown" aria-disabled={!previous} onClick={() => previous?.()}>
        Previous
      </button>
      <button type="button" class="link shown" aria-disabled={!next} onClick={() => next?.(rows)}>
        Next
      </button>
    </div>
  );
}
