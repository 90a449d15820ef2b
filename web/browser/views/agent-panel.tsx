// The agent detail panel: its state, limits, usage, denied calls, and related admin actions.

import type { ActionRow, DecisionRow } from '../../../core/page/action-api.ts';
import type { AgentReply, LimitRow, PartRow } from '../../../core/page/page-api.ts';
import { BlockedButtons, MoreButton, RememberButtons, StopButton } from '../actions/buttons.tsx';
import { Message } from '../actions/message.tsx';
import { go } from '../data/address.ts';
import { nowMs } from '../data/clock.ts';
import { usePolled } from '../data/polled.ts';
import { Dialog } from '../parts/dialog.tsx';
import {
  Fact,
  GuessNote,
  LimitName,
  LimitUsage,
  SubscriptionNote,
  UnknownNote,
  Usd,
} from '../parts/figures.tsx';
import type { AgentRef } from '../parts/link.tsx';
import { Note } from '../parts/note.tsx';
import { NameOrSession } from '../parts/session-name.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { ToolArguments } from '../parts/tool-arguments.tsx';
import { counted, formatInteger } from '../words/amounts.ts';
import { blockedWords, endWords, keyWords, STATE_WORDS } from '../words/limits.ts';
import { clockTime, monthOf } from '../words/times.ts';
import { groundOf, WHEN, wayOf } from './activity-view.tsx';

const LIMITS: readonly Column<LimitRow>[] = [
  [
    'Limit',
    (limit) => (
      <>
        <LimitName limit={limit} />
        <span class="below">
          for <bdi>{keyWords(limit)}</bdi>
        </span>
      </>
    ),
  ],
  [
    'Used',
    (limit) => (
      <>
        <LimitUsage limit={limit} />
        <span class="below">{endWords(limit, nowMs.peek())}</span>
      </>
    ),
  ],
];
const PARTS: readonly Column<PartRow>[] = [
  ['Name', ({ name, session }) => <NameOrSession name={name} session={session} />],
  ['Calls', (part) => <Calls part={part} />, 'num quiet narrow'],
  ['Cached input', ({ cached }) => cached && `cached: ${cached}`, 'num quiet narrow'],
  [
    'Spent',
    ({ today, guessed, unpriced }) => <Usd isCell micros={today} guessed={guessed} unpriced={unpriced} />,
    'num narrow',
  ],
];
const DECISIONS: readonly Column<DecisionRow>[] = [
  ['At', ({ at }) => clockTime(at, nowMs.peek(), 'second'), 'time'],
  [
    'Call, reason and decision ID',
    ({ id, outcome, call, why }) => (
      <>
        {why}
        <span class="below">
          {outcome === 'deny' ? 'Denied' : 'Held'} · <bdi>{call}</bdi> · <code class="id">{id}</code>
        </span>
      </>
    ),
  ],
];
const ACTS: readonly Column<ActionRow>[] = [
  WHEN,
  [
    'What',
    (action) => (
      <>
        <bdi>{action.who}</bdi> {action.what}
        <span class="below">{[groundOf(action), wayOf(action)].filter(Boolean).join(' · ')}</span>
      </>
    ),
  ],
];

function Calls({ part: { calls, denied } }: { readonly part: PartRow }) {
  return (
    <>
      {(calls > 0 || denied === 0) && <div>{counted(calls, 'call')}</div>}
      {denied > 0 && <div>{formatInteger(denied)} denied</div>}
    </>
  );
}

export function AgentPanel({ name, namespace }: AgentRef) {
  const { value, problem } = usePolled<AgentReply>(`agents/${encodeURIComponent(name)}`, { namespace });
  return (
    <Dialog kind="panel" title={<bdi>{name}</bdi>} onClose={() => go({ agent: '', agentNamespace: '' })}>
      <Note text={problem} />
      {value && <AgentStatus agent={value} />}
      {value && <Lists agent={value} />}
      <Message />
    </Dialog>
  );
}

function AgentStatus({ agent }: { readonly agent: AgentReply }) {
  const { blocked, state } = agent;
  const budget = blocked === null ? agent.limits.find(({ mayAdd }) => mayAdd) : undefined;
  const stateWords = state && (blocked ? blockedWords(blocked) : STATE_WORDS[state]);
  return (
    <>
      <p class="quiet">
        {[stateWords, agent.namespace !== 'default' && `namespace ${agent.namespace}`]
          .filter(Boolean)
          .join(' · ')}
      </p>
      <p class="why">{agent.sentence}</p>
      <ToolArguments row={blocked} />
      {blocked && <RememberButtons key={blocked.id} blocked={blocked} />}
      {blocked?.mayAct && blocked.count > 1 && (
        <p class="why quiet">This applies to {counted(blocked.count, 'agent')}, and so does your action.</p>
      )}
      <div class="buttons">
        {blocked && <BlockedButtons key={blocked.state + blocked.id} blocked={blocked} />}
        {agent.mayStop && state !== 'stopped' && <StopButton agent={agent} />}
        {budget && <MoreButton who={budget.runOf ?? budget.key.agent ?? keyWords(budget)} limit={budget} />}
      </div>
      {agent.alsoBlocked.map((each) => (
        <div key={each.id}>
          <p class="why">{each.sentence}</p>
          <ToolArguments row={each} />
          <div class="buttons">
            <BlockedButtons blocked={each} />
          </div>
        </div>
      ))}
      <dl class="facts">
        <Fact name="Today">
          <Usd micros={agent.today} guessed={agent.guessed?.today} unpriced={agent.unpriced?.today} />
        </Fact>
        <Fact name={monthOf(nowMs.peek())}>
          <Usd micros={agent.month} guessed={agent.guessed?.month} unpriced={agent.unpriced?.month} />
        </Fact>
        <Fact name="Calls today">{formatInteger(agent.calls)}</Fact>
        <Fact name="Denied today">{formatInteger(agent.denied)}</Fact>
        {agent.cache.share && <Fact name="Cached input today">{agent.cache.share}</Fact>}
        {agent.cache.lost > 0 && (
          <Fact name="Lost to cache misses today">
            <Usd micros={agent.cache.lost} guessed={undefined} />
          </Fact>
        )}
      </dl>
      <GuessNote guessed={agent.guessed} />
      <UnknownNote unpriced={agent.unpriced} />
      <SubscriptionNote micros={agent.subscription} />
    </>
  );
}

function Lists({ agent }: { readonly agent: AgentReply }) {
  return (
    <>
      <List
        title="Limits"
        rows={agent.limits}
        columns={LIMITS}
        none="No limit is known to count its calls."
      />
      <List title="Models today" rows={agent.models} columns={PARTS} />
      <List title="Tools today" rows={agent.tools} columns={PARTS} />
      <List title="Sessions today" rows={agent.sessions} columns={PARTS} />
      <List
        title="Action history"
        rows={agent.acts}
        columns={ACTS}
        none="No stops or top-ups for this agent."
      />
      <List
        title="Denied and held calls"
        rows={agent.decisions}
        columns={DECISIONS}
        none="No recent denied or held calls."
      />
    </>
  );
}

type ListProps<Row> = {
  readonly title: string;
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  /** The placeholder for an empty list. If omitted, an empty list is hidden. */
  readonly none?: string;
};

function List<Row>({ title, rows, columns, none }: ListProps<Row>) {
  if (rows.length === 0 && none === undefined) return null;
  return (
    <>
      <h3>{title}</h3>
      {rows.length === 0 ? <p class="quiet">{none}</p> : <Table rows={rows} columns={columns} isBare />}
    </>
  );
}
