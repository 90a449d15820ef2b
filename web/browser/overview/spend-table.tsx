// The spend table. `mid` columns are hidden on phones, and `wide` columns appear only on wide screens.

import type { ComponentChildren } from 'preact';
import { UNKNOWN } from '../../../core/call/call.ts';
import { isCustomPart } from '../../../core/call/custom-parts.ts';
import {
  type Grouping,
  type ORDERS,
  parseGrouping,
  type RowsReply,
  type SpendRow,
} from '../../../core/page/page-api.ts';
import { go } from '../data/address.ts';
import { nowMs } from '../data/clock.ts';
import { LimitUsage, Spark, Usd } from '../parts/figures.tsx';
import { AgentLink, Link } from '../parts/link.tsx';
import { NameOrSession } from '../parts/session-name.tsx';
import { counted, formatInteger, percent } from '../words/amounts.ts';
import { endWords, STATE_WORDS } from '../words/limits.ts';

type Column = {
  readonly title: string;
  readonly class: string;
  readonly order?: (typeof ORDERS)[number];
  readonly cell: (row: SpendRow) => ComponentChildren;
};

const STATE: Column = {
  title: 'State',
  class: 'mid',
  order: 'state',
  cell: ({ state }) => state && <span class={`is-${state}`}>{STATE_WORDS[state]}</span>,
};

const FULLEST: Column = {
  title: 'Most used limit',
  class: 'roomy',
  order: 'limit',
  cell: (row) => <Fullest row={row} />,
};

/** Sort keys that default to ascending order. */
const RISING: readonly string[] = ['name', 'state'];

export const titleOf = (by: Grouping): string =>
  isCustomPart(by) ? by : by.charAt(0).toUpperCase() + by.slice(1);
const keyOf = ({ namespace, name }: SpendRow): string => `${namespace}/${name}`;

/**
 * The spend table. `url` is the URL from which `reply` was fetched. The headers are derived from that URL, so that they
 * always match the grouping of the displayed rows.
 */
export function SpendTable({
  reply,
  url,
  month,
}: {
  readonly reply: RowsReply;
  readonly url: string;
  readonly month: string;
}) {
  const asked = new URLSearchParams(url.slice(url.indexOf('?')));
  const by = parseGrouping(asked.get('by') ?? '') ?? 'agent';
  const { rows } = reply;
  const isRange = asked.has('from') || asked.has('to');
  const columns = isRange ? totalColumns('Spent', 'Calls', reply) : columnsOf(by, month, reply);
  const head = { title: titleOf(by), class: '', order: 'name' } as const;
  // If a subscription covers everything, the footnote is enough.
  const isMixed = (reply.sum.subscription ?? 0) < Math.max(reply.sum.week, reply.sum.month);
  const line = (row: SpendRow, name: ComponentChildren) => (
    <tr key={row === reply.sum ? '' : keyOf(row)} class={row === reply.sum ? 'sum' : undefined}>
      <th scope="row">
        {name}
        <span class="phone quiet">{STATE.cell(row)}</span>
        {isMixed && row !== reply.sum && row.subscription && (
          <span class="below">includes list-price equivalents</span>
        )}
      </th>
      {columns.map((column) => (
        <td key={column.title} class={column.class}>
          {column.cell(row)}
        </td>
      ))}
    </tr>
  );
  const when = isRange ? 'in this date range' : 'this month';
  if (reply.count === 0)
    return <p class="nothing">{`No ${by} ${asked.has('q') ? 'matches your search' : when}.`}</p>;
  return (
    <table>
      <caption class="sr">Spend by {by}</caption>
      <thead>
        <tr>
          {[head, ...columns].map((column) => (
            <Head key={column.order ?? column.title} column={column} order={asked.get('order') ?? ''} />
          ))}
        </tr>
      </thead>
      <tbody>
        {reply.count > 1 &&
          line(
            reply.sum,
            asked.has('q') ? counted(reply.count, 'match', 'matches') : `All ${formatInteger(reply.count)}`,
          )}
        {rows.map((row) => line(row, <RowName by={by} row={row} rows={rows} />))}
      </tbody>
    </table>
  );
}

function columnsOf(by: Grouping, month: string, reply: RowsReply): Column[] {
  const { rows, count } = reply;
  const figures: Column[] = [
    {
      title: 'Today',
      class: 'num',
      order: 'today',
      cell: (row) => (
        <Usd isCell micros={row.today} guessed={row.guessed?.today} unpriced={row.unpriced?.today} />
      ),
    },
    {
      title: '7 days',
      class: 'num mid',
      order: 'week',
      cell: (row) => (
        <Usd isCell micros={row.week} guessed={row.guessed?.week} unpriced={row.unpriced?.week} />
      ),
    },
    { title: '14 days', class: 'wide', cell: (row) => <Spark days={row.days} /> },
    ...totalColumns(month, 'Calls today', reply),
  ];
  // Another page may have limits, and sorting by this column finds them.
  const hasLimits = count > rows.length || rows.some(({ limit }) => limit !== null);
  return [
    ...(rows.some(({ state }) => state !== null) ? [STATE] : []),
    ...figures,
    ...((by === 'agent' || isCustomPart(by)) && hasLimits ? [FULLEST] : []),
  ];
}

/** The columns of the longest period, which are all that a date range has. */
function totalColumns(spent: string, calls: string, { sum, rows }: RowsReply): Column[] {
  const most = Math.max(...rows.map((row) => row.month), 1);
  const share = (row: SpendRow) =>
    row !== sum && <Share width={(80 * row.month) / most} text={percent(row.month, sum.month)} />;
  return [
    {
      title: spent,
      class: 'num',
      order: 'month',
      cell: (row) => (
        <Usd isCell micros={row.month} guessed={row.guessed?.month} unpriced={row.unpriced?.month} />
      ),
    },
    { title: 'Share', class: 'wide', cell: share },
    { title: calls, class: 'num mid', order: 'calls', cell: (row) => formatInteger(row.calls) },
    {
      title: 'Denied',
      class: 'num mid',
      order: 'denied',
      cell: ({ denied }) => <span class={denied === 0 ? 'quiet' : undefined}>{formatInteger(denied)}</span>,
    },
  ];
}

function Head({ column, order }: { readonly column: Omit<Column, 'cell'>; readonly order: string }) {
  const { title, order: own } = column;
  if (own === undefined)
    return (
      <th scope="col" class={column.class}>
        {title}
      </th>
    );
  const way = ({ [own]: 'ascending', [`-${own}`]: 'descending' } as const)[order];
  const rises = way === undefined ? RISING.includes(own) : way === 'descending';
  return (
    <th scope="col" class={column.class} aria-sort={way}>
      <button type="button" onClick={() => go({ order: rises ? own : `-${own}` })}>
        {title}
        {way && <span aria-hidden="true">{way === 'ascending' ? ' ↑' : ' ↓'}</span>}
      </button>
    </th>
  );
}

function RowName({
  by,
  row,
  rows,
}: {
  readonly by: Grouping;
  readonly row: SpendRow;
  readonly rows: readonly SpendRow[];
}) {
  const name = <NameOrSession name={row.name} session={row.session} />;
  if (by === 'namespace') return <Link to={{ namespace: row.name, by: 'agent', q: '' }}>{name}</Link>;
  if (by !== 'agent') return row.name === UNKNOWN ? <span class="quiet">no {by}</span> : name;
  const hasNamesake = rows.some((other) => other !== row && other.name === row.name);
  return (
    <>
      <AgentLink agent={row} />
      {hasNamesake && <span class="quiet"> in {row.namespace}</span>}
    </>
  );
}

function Share({ width, text }: { readonly width: number; readonly text: string }) {
  return (
    <span class="share">
      <svg width={Math.max(1, width)} height="8" aria-hidden="true" />
      {text}
    </span>
  );
}

function Fullest({ row: { limit } }: { readonly row: SpendRow }) {
  if (limit === null) return null;
  const end = endWords(limit, nowMs.peek());
  return (
    <>
      <LimitUsage limit={limit} />
      {end !== '' && <span class="quiet">, {end}</span>}
    </>
  );
}
