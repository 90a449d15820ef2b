// The Activity view: remembered approvals, denied calls and admin actions, newest first.

import type { ActionRow, ActivityReply, DenialRow } from '../../../core/page/action-api.ts';
import { UndoButton } from '../actions/buttons.tsx';
import { address } from '../data/address.ts';
import { nowMs } from '../data/clock.ts';
import { usePages } from '../data/pages.ts';
import { AgentLink, Name } from '../parts/link.tsx';
import { Note } from '../parts/note.tsx';
import { Pager } from '../parts/pager.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { formatInteger } from '../words/amounts.ts';
import { clockTime } from '../words/times.ts';

const WAYS: Readonly<Record<string, string>> = { page: 'this page', command: 'command line' };

export const WHEN: Column<ActionRow> = ['When', ({ at }) => clockTime(at, nowMs.peek()), 'time'];
export const wayOf = ({ way }: ActionRow): string => WAYS[way] ?? way;
export const groundOf = ({ on, reason }: ActionRow): string =>
  [on, reason && `“${reason}”`].filter(Boolean).join(', ');

/** `verb` labels the button that takes a row's action back. */
function Actions({ rows, verb }: { readonly rows: readonly ActionRow[]; readonly verb: string }) {
  const columns: readonly Column<ActionRow>[] = [
    WHEN,
    ['Who', ({ who }) => <Name text={who} />],
    [
      'What',
      ({ what, undo }) => (
        <>
          {what} {undo && <UndoButton key={undo} undo={undo} verb={verb} what={what} />}
        </>
      ),
    ],
    ['Limit or reason', groundOf, 'mid'],
    ['How', wayOf, 'mid quiet'],
  ];
  return <Table rows={rows} columns={columns} />;
}

const DENIALS: readonly Column<DenialRow>[] = [
  ['When', ({ at }) => clockTime(at, nowMs.peek()), 'time'],
  ['Agent', ({ agent }) => <AgentLink agent={agent} />, 'mid'],
  [
    'Why',
    ({ agent, why, call, count, id }) => (
      <>
        <span class="phone">
          <AgentLink agent={agent} />
        </span>
        {why}
        <span class="below">
          <bdi>{call}</bdi> · {count > 1 && `${formatInteger(count)} times recently · `}
          <code class="id">{id}</code>
        </span>
      </>
    ),
  ],
];

export function ActivityView() {
  const { value, problem, pages } = usePages<ActivityReply>('activity', {
    namespace: address.value.namespace,
  });
  const actions = value?.acts ?? [];
  return (
    <section class="list">
      <h1 tabIndex={-1}>
        Activity. <span>Denied calls, approvals, stops and changes.</span>
      </h1>
      <Note text={value ? '' : problem} />
      {value && pages.skipped === 0 && <DeniedCalls activity={value} />}
      {value && pages.skipped === 0 && <Remembered activity={value} />}
      {value && <h2>Action history</h2>}
      {value && actions.length === 0 && <p class="nothing">No approvals, stops or changes yet.</p>}
      {actions.length > 0 && <Actions rows={actions} verb="Undo" />}
      <Pager pages={pages} rows={actions.length} />
    </section>
  );
}

function DeniedCalls({ activity: { denials, denialsNotListed } }: { readonly activity: ActivityReply }) {
  return (
    <div class="denials">
      <h2>Denied calls</h2>
      {denials.length === 0 ? (
        <p class="nothing">No recent denials.</p>
      ) : (
        <Table rows={denials} columns={DENIALS} />
      )}
      {denialsNotListed > 0 && (
        <p class="foot">
          {formatInteger(denialsNotListed)} older rows are not listed. Open an agent to see its denials.
        </p>
      )}
    </div>
  );
}

function Remembered({ activity: { remembered, rememberedNotListed } }: { readonly activity: ActivityReply }) {
  if (remembered.length === 0) return null;
  return (
    <div class="denials">
      <h2>Remembered approvals</h2>
      <Actions rows={remembered} verb="Withdraw" />
      {rememberedNotListed > 0 && (
        <p class="foot">
          {formatInteger(rememberedNotListed)} older ones are not listed. Run flyball approvals to see all.
        </p>
      )}
    </div>
  );
}
