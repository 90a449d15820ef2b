// Who did what, the newest first.

import type { ActionRow, ActivityReply } from '../../../core/page/page-api.ts';
import { address } from '../data/address.ts';
import { nowMs } from '../data/clock.ts';
import { usePages } from '../data/pages.ts';
import { Name } from '../parts/link.tsx';
import { Note } from '../parts/note.tsx';
import { Pager } from '../parts/pager.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { clockTime } from '../words/times.ts';

const WAYS: Readonly<Record<string, string>> = { page: 'this page', command: 'command line' };

export const WHEN: Column<ActionRow> = ['When', ({ at }) => clockTime(at, nowMs.peek()), 'time'];
export const wayOf = ({ way }: ActionRow): string => WAYS[way] ?? way;
export const groundOf = ({ on, reason }: ActionRow): string =>
  [on, reason && `“${reason}”`].filter(Boolean).join(', ');

const COLUMNS: readonly Column<ActionRow>[] = [
  WHEN,
  ['Who', ({ who }) => <Name text={who} />],
  ['What', ({ what }) => what],
  ['Limit or reason', groundOf, 'mid'],
  ['How', wayOf, 'mid quiet'],
];

export function ActivityView() {
  const { value, problem, pages } = usePages<ActivityReply>('activity', {
    namespace: address.value.namespace,
  });
  const actions = value?.acts ?? [];
  return (
    <section class="list">
      <h1 tabIndex={-1}>
        Activity. <span>Who allowed, denied, stopped and changed what.</span>
      </h1>
      <Note text={value ? '' : problem} />
      {value && actions.length === 0 && <p class="nothing">Nobody has done any of that yet.</p>}
      {actions.length > 0 && <Table rows={actions} columns={COLUMNS} />}
      <Pager pages={pages} rows={actions.length} />
    </section>
  );
}
