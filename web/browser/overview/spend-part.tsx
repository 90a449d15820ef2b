// The spend breakdown: grouping, date range, search and pagination controls for the table.

import { GROUPINGS, type Grouping, type Overview, type RowsReply } from '../../../core/page/page-api.ts';
import { address, go } from '../data/address.ts';
import { usePages } from '../data/pages.ts';
import { GuessNote, SubscriptionNote, UnknownNote } from '../parts/figures.tsx';
import { Note } from '../parts/note.tsx';
import { Pager } from '../parts/pager.tsx';
import { SearchBox } from '../parts/search-box.tsx';
import { nameOf } from '../words/month.ts';
import { DateRange } from './date-range.tsx';
import { SpendTable, titleOf } from './spend-table.tsx';

/** With more agents than this, the table is initially grouped by namespace. */
const MOST_AGENTS = 200;

/** Scrolls to the table and focuses it. */
export function showSpend(): void {
  const heading = document.getElementById('spend');
  heading?.scrollIntoView();
  heading?.focus();
}

export function SpendPart({ overview }: { readonly overview: Overview }) {
  const { namespace, q, from, to } = address.value;
  const hasNamespaces = namespace === '' && overview.namespaces.length > 1;
  const by = address.value.by || firstGrouping(overview, hasNamespaces);
  const order = address.value.order || '-month';
  const { value, url, problem, pages } = usePages<RowsReply>('rows', { namespace, by, order, q, from, to });
  const isOffered: Partial<Record<Grouping, boolean>> = {
    namespace: hasNamespaces,
    project: overview.hasProjects,
  };
  const fixed = GROUPINGS.filter((each) => by === each || (isOffered[each] ?? true));
  const choices = [...new Set([...fixed, ...overview.customParts, by])];
  return (
    <section class="spend" aria-labelledby="spend">
      <div class="bar">
        <h2 id="spend" tabIndex={-1}>
          Spend breakdown
        </h2>
        <fieldset class="choices" aria-label="Group by">
          {choices.map((each) => (
            <button
              key={each}
              type="button"
              aria-pressed={each === by}
              onClick={() => go({ by: each, order: '', q: '' })}
            >
              {titleOf(each)}
            </button>
          ))}
        </fieldset>
        <Search by={by} />
        <DateRange />
      </div>
      <Note text={value ? '' : problem} />
      {value && <SpendTable reply={value} url={url} month={nameOf(overview.month)} />}
      <GuessNote guessed={value?.sum.guessed} />
      <UnknownNote unpriced={value?.sum.unpriced} />
      <SubscriptionNote micros={value?.sum.subscription} />
      {value && <Pager pages={pages} rows={value.rows.length} count={value.count} />}
    </section>
  );
}

function firstGrouping({ agents }: Overview, hasNamespaces: boolean): Grouping {
  if (agents.only !== null) return 'model';
  return agents.count > MOST_AGENTS && hasNamespaces ? 'namespace' : 'agent';
}

function Search({ by }: { readonly by: Grouping }) {
  const label = `Find ${by === 'agent' ? 'an' : 'a'} ${by}`;
  return <SearchBox label={label} value={address.value.q} toAddress={(q) => ({ by, q })} />;
}
