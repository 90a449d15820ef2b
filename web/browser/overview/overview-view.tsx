// The overview screen: blocked agents, the monthly forecast and the spend breakdown.

import type { Overview } from '../../../core/page/page-api.ts';
import { counted, plainUsd } from '../words/amounts.ts';
import { blockedSentence, monthSentence, nameOf } from '../words/month.ts';
import { BlockedNow } from './blocked-now.tsx';
import { MonthPart, TodayPart } from './month-part.tsx';
import { PlanPart } from './plan-part.tsx';
import { SpendPart } from './spend-part.tsx';

export function OverviewView({ overview }: { readonly overview: Overview }) {
  const { month, agents, blocked } = overview;
  if (agents.count === 0 && blocked.length === 0) return <FirstSteps overview={overview} />;
  return (
    <>
      <h1 tabIndex={-1}>
        {blockedSentence(overview)} <span>{monthSentence(month)}</span>
      </h1>
      <div class="top">
        <Current overview={overview} />
        {month.forecast ? (
          <MonthPart month={month} forecast={month.forecast} />
        ) : (
          <TodayPart overview={overview} />
        )}
      </div>
      <SpendPart overview={overview} />
    </>
  );
}

function Current({ overview }: { readonly overview: Overview }) {
  return (
    <div class="current">
      <BlockedNow overview={overview} />
      {overview.plans && <PlanPart plans={overview.plans} />}
    </div>
  );
}

function FirstSteps({ overview }: { readonly overview: Overview }) {
  const { limits, month, sidecars, savedNote } = overview;
  if (savedNote !== undefined)
    return (
      <>
        <h1 tabIndex={-1}>
          No calls are saved for this month. <span>For earlier months, choose a date range.</span>
        </h1>
        <Current overview={overview} />
        <SpendPart overview={overview} />
      </>
    );
  return (
    <>
      <h1 tabIndex={-1}>
        No agent has made a call this month. <span>Data appears after the first call.</span>
      </h1>
      <ul class="steps">
        <Step title="On this machine" command="flyball run --join URL -- python agent.py">
          URL is where flyball serve listens. For flyball control, use --control URL. If flyball run has
          opened this page, just wait.
        </Step>
        <Step title="In a cluster" command="kubectl label namespace my-team flyball.dev/inject=enabled">
          Pods that start after this get a sidecar.
        </Step>
        <li>
          <h2>Current setup</h2>
          <p>
            {counted(limits, 'limit is', 'limits are')} active.{' '}
            {month.budget !== null && `${nameOf(month)}’s budget is ${plainUsd(month.budget)}. `}
            {counted(sidecars.connected, 'sidecar is', 'sidecars are')} connected.
          </p>
        </li>
      </ul>
      <SpendPart overview={overview} />
    </>
  );
}

function Step(props: { readonly title: string; readonly command: string; readonly children: string }) {
  return (
    <li>
      <h2>{props.title}</h2>
      <div>
        <pre>
          <code>{props.command}</code>
        </pre>
        <p class="quiet">{props.children}</p>
      </div>
    </li>
  );
}
