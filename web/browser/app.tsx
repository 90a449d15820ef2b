// The layout shared by all views: header, stale data warnings, agent panel, open dialog and latest message.

import { useEffect, useLayoutEffect } from 'preact/hooks';
import type { Overview } from '../../core/page/page-api.ts';
import { closeDialog, message } from './actions/action.ts';
import { ActionDialog } from './actions/action-dialog.tsx';
import { Message } from './actions/message.tsx';
import { SignInView } from './actions/sign-in.tsx';
import { address } from './data/address.ts';
import { setClock } from './data/clock.ts';
import { type Polled, usePolled } from './data/polled.ts';
import { session, sessionProblem } from './data/session.ts';
import { OverviewView } from './overview/overview-view.tsx';
import { Note } from './parts/note.tsx';
import { ActivityView } from './views/activity-view.tsx';
import { AgentPanel } from './views/agent-panel.tsx';
import { Header } from './views/header.tsx';
import { LimitsView } from './views/limits-view.tsx';
import { counted, formatInteger } from './words/amounts.ts';

/** The root component. It loads no data until the viewer is known, and discards all data when the viewer changes. */
export function App() {
  const viewer = session.value;
  if (viewer?.mayRead === true) return <Figures key={viewer.name} />;
  return (
    <>
      <Header />
      <main class="wrap">{viewer ? <SignInView /> : <Waiting problem={sessionProblem.value} />}</main>
    </>
  );
}

/** The next viewer may not see the previous one's dialog or message. */
function forgetActions(): void {
  closeDialog();
  message.value = undefined;
}

function Figures() {
  const { namespace, request, agent, agentNamespace } = address.value;
  const polled = usePolled<Overview>('overview', { namespace, request });
  const overview = polled.value;
  useEffect(() => overview && setClock(overview.at), [overview]);
  useLayoutEffect(() => forgetActions, []);
  return (
    <>
      <Header polled={polled} />
      <main class="wrap">
        {overview && <Warnings overview={overview} problem={polled.problem} />}
        <View polled={polled} />
        {overview?.savedNote && <p class="saved">{overview.savedNote}</p>}
        {agent === '' && <Message />}
      </main>
      {agent !== '' && (
        <AgentPanel key={`${agentNamespace}/${agent}`} name={agent} namespace={agentNamespace} />
      )}
      <ActionDialog />
    </>
  );
}

function View({ polled }: { readonly polled: Polled<Overview> }) {
  const { view } = address.value;
  if (polled.value === undefined) return <Waiting problem={polled.problem} />;
  if (view === 'limits') return <LimitsView isSaved={polled.value.savedNote !== undefined} />;
  return view === 'activity' ? <ActivityView /> : <OverviewView overview={polled.value} />;
}

function Waiting({ problem }: { readonly problem: string }) {
  if (problem === '')
    return (
      <h1>
        <span>Loading…</span>
      </h1>
    );
  return (
    <h1 tabIndex={-1}>
      Failed to load data. <span>{problem}</span>
    </h1>
  );
}

/** Shows warnings when the data may be inaccurate. */
function Warnings({ overview, problem }: { readonly overview: Overview; readonly problem: string }) {
  const { connected, silent } = overview.sidecars;
  const warning = `${formatInteger(silent)} of ${counted(connected + silent, 'sidecar')} not reporting: spend may be higher.`;
  return (
    <>
      <Note text={overview.gaps?.join('. ') ?? ''} />
      <Note text={problem} />
      <Note text={silent === 0 ? '' : warning} />
    </>
  );
}
