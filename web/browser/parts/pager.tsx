import { useEffect } from 'preact/hooks';
import { go } from '../data/address.ts';
import type { Pages } from '../data/pages.ts';
import { formatInteger } from '../words/amounts.ts';

type PagerProps = { readonly pages: Pages; readonly rows: number; readonly count?: number };

/**
 * Shows Previous and Next buttons if a list has more than one page. The buttons are never `disabled`, because a
 * disabled button loses keyboard focus.
 */
export function Pager({ pages: { page, skipped, hasNext }, rows, count }: PagerProps) {
  const isPastEnd = hasNext === false && rows === 0;
  useEffect(() => void (isPastEnd && go({ page: '' }, 'replaceState')), [isPastEnd]);
  if (page === 1 && !hasNext) return null;
  const button = (text: string, to: number, isEnabled = false) => (
    <button
      type="button"
      class="link shown"
      aria-disabled={!isEnabled}
      onClick={() => isEnabled && go({ page: String(to) })}
    >
      {text}
    </button>
  );
  return (
    <div class="pager">
      <span>
        {formatInteger(skipped + 1)}–{formatInteger(skipped + rows)}
        {count !== undefined && ` of ${formatInteger(count)}`}
      </span>
      {button('Previous', page - 1, page > 1)}
      {button('Next', page + 1, hasNext)}
    </div>
  );
}
