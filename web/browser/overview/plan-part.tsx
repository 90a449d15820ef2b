// The windows of subscription plans: their usage, their movement during each run, and their resets.

import { toDuration } from '../../../core/common/duration.ts';
import {
  isStale,
  PLAN_NOTE,
  type PlanRow,
  toMovedText,
  toPlanName,
} from '../../../core/subscriptions/plan-rows.ts';
import { toPercentText, toResetMinute } from '../../../core/subscriptions/plan-window.ts';
import { nowMs } from '../data/clock.ts';
import { Meter } from '../parts/figures.tsx';
import { Name } from '../parts/link.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { clockTime } from '../words/times.ts';

type RowProps = { readonly row: PlanRow };

const MOVED: Column<PlanRow> = [
  'During run',
  (row) => <Lines first={toMovedText(row)} name={row.agent ?? ''} />,
];

export function PlanPart({ plans }: { readonly plans: readonly PlanRow[] }) {
  const columns: Column<PlanRow>[] = [
    ['Window', (row) => <Lines first={row.window} name={toPlanName(row, plans)} />],
    ['Used', (row) => <Used row={row} />],
    ...(plans.some(({ agent }) => agent !== undefined) ? [MOVED] : []),
    ['Resets', (row) => <Reset row={row} />],
  ];
  return (
    <section class="plans" aria-labelledby="plans">
      <h2 id="plans">Subscription plan</h2>
      <Table rows={plans} columns={columns} />
      <p class="footnote">{PLAN_NOTE}</p>
    </section>
  );
}

function Lines({ first, name }: { readonly first: string; readonly name: string }) {
  return (
    <>
      {first}
      <span class="below">
        <Name text={name} />
      </span>
    </>
  );
}

function Used({ row }: RowProps) {
  const { usedPercent, ceilingPercent, readAtMs } = row;
  return (
    <>
      <Meter share={usedPercent / 100} isFull={usedPercent >= (ceilingPercent ?? 100)} />
      {toPercentText(usedPercent)}
      {ceilingPercent !== undefined && <span class="below">ceiling {toPercentText(ceilingPercent)}</span>}
      {isStale(row, nowMs.value) && <span class="below">{toDuration(nowMs.value - readAtMs)} ago</span>}
    </>
  );
}

function Reset({ row }: RowProps) {
  const resetMs = toResetMinute(row.resetsAtMs);
  return (
    <>
      {clockTime(new Date(resetMs).toISOString(), nowMs.value)}
      <span class="below">in {toDuration(resetMs - nowMs.value)}</span>
    </>
  );
}
