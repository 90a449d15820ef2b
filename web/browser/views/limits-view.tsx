// The Limits view: every limit and key, highest usage first, and the tool rules.

import { policyName } from '../../../core/denial/denial.ts';
import type { LimitRow, LimitsReply, ToolRuleRow } from '../../../core/page/page-api.ts';
import { MoreButton } from '../actions/buttons.tsx';
import { address } from '../data/address.ts';
import { nowMs } from '../data/clock.ts';
import { usePages } from '../data/pages.ts';
import { LimitName, LimitUsage } from '../parts/figures.tsx';
import { Name } from '../parts/link.tsx';
import { Note } from '../parts/note.tsx';
import { Pager } from '../parts/pager.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { counted, formatInteger } from '../words/amounts.ts';
import { endWords, keyWords } from '../words/limits.ts';

const COLUMNS: readonly Column<LimitRow>[] = [
  [
    'Limit',
    (limit) => (
      <>
        <LimitName limit={limit} />
        <span class="phone quiet">
          <Name text={keyWords(limit)} />
        </span>
        <span class="phone">{moreOf(limit)}</span>
      </>
    ),
  ],
  ['For', (limit) => <Name text={keyWords(limit)} />, 'mid'],
  [
    'Used',
    (limit) => (
      <>
        <LimitUsage limit={limit} />
        <span class="phone quiet">{endWords(limit, nowMs.peek())}</span>
      </>
    ),
  ],
];
const EXPECTED: Column<LimitRow> = [
  'Expected',
  (limit) => endWords(limit, nowMs.peek()) || <span class="quiet">within limit</span>,
  'mid',
];
const MORE: Column<LimitRow> = ['Top-up', moreOf, 'num mid act'];

const EFFECTS = { deny: 'Denies', 'allow-only': 'Allows only', ask: 'Requires approval of' } as const;
const TOOL_COLUMNS: readonly Column<ToolRuleRow>[] = [
  ['Policy', ({ policy }) => policyName(policy)],
  [
    'Rule',
    ({ effect, tools, when, isShadow }) => (
      <>
        {EFFECTS[effect]} {tools.join(', ') || 'no tools'}
        {when && (
          <>
            {' '}
            if <code>{when}</code>
          </>
        )}
        {isShadow && <span class="quiet">, not enforced</span>}
      </>
    ),
  ],
];

const keyOfLimit = ({ id }: LimitRow): string => id;

export function LimitsView({ isSaved }: { readonly isSaved: boolean }) {
  const { value, problem, pages } = usePages<LimitsReply>('limits', {
    namespace: address.value.namespace,
  });
  const rows = value?.limits ?? [];
  const columns = [
    ...COLUMNS,
    ...(isSaved ? [] : [EXPECTED]),
    ...(rows.some(({ mayAdd }) => mayAdd) ? [MORE] : []),
  ];
  return (
    <section class="list">
      <h1 tabIndex={-1}>
        Limits. <span>Highest usage first.</span>
      </h1>
      <Note text={value ? '' : problem} />
      {value && rows.length === 0 && <p class="nothing">No rate, budget or concurrency limit is active.</p>}
      {rows.length > 0 && <Table rows={rows} keyOf={keyOfLimit} columns={columns} />}
      <Pager pages={pages} rows={rows.length} />
      {value && rows.length > 0 && !isSaved && hasRollout(value) && <p class="foot">{enforcement(value)}</p>}
      {value?.toolRules?.[0] && (
        <div class="rules">
          <h2>Tool rules</h2>
          <Table rows={value.toolRules} columns={TOOL_COLUMNS} />
        </div>
      )}
    </section>
  );
}

function moreOf(limit: LimitRow) {
  return limit.mayAdd && <MoreButton who={keyWords(limit)} limit={limit} />;
}

/** The revision says nothing if there is only one sidecar, and it is up to date. */
function hasRollout({ sidecars: { connected, behind } }: LimitsReply): boolean {
  return connected !== 1 || behind > 0;
}

function enforcement({ revision, sidecars: { connected, behind } }: LimitsReply): string {
  const who = `${formatInteger(connected - behind)} of ${counted(connected, 'sidecar')}`;
  return `Policy revision ${revision} is enforced by ${who}.`;
}
