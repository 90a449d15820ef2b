// The section "Blocked now": who is blocked, why, until when, and how to unblock them.

import { toDuration } from '../../../core/common/duration.ts';
import type { AgentReply, Blocked, Overview, ProcessRow } from '../../../core/page/page-api.ts';
import { BlockedButtons, RememberButtons, StopButton, whoIsBlocked } from '../actions/buttons.tsx';
import { address } from '../data/address.ts';
import { nowMs } from '../data/clock.ts';
import { usePolled } from '../data/polled.ts';
import { AgentLink, type AgentRef, Link, Name } from '../parts/link.tsx';
import { SearchBox } from '../parts/search-box.tsx';
import { ToolArguments } from '../parts/tool-arguments.tsx';
import { counted } from '../words/amounts.ts';
import { blockedWords, quotaWords, STATE_WORDS, spanWords } from '../words/limits.ts';
import { clockTime } from '../words/times.ts';
import { showSpend } from './spend-part.tsx';

const BY_STATE = { by: 'agent', order: 'state', q: '' } as const;

export function BlockedNow({ overview }: { readonly overview: Overview }) {
  const { blocked, blockedNotListed, agents, next, savedNote, processes = [] } = overview;
  const isCalm = overview.headline.blocked === 0;
  const showsNamespace = overview.namespaces.length > 1 && address.value.namespace === '';
  const isClear = blocked.every(({ count }) => count === 0);
  const isLive = savedNote === undefined;
  if (!isLive && blocked.length + processes.length === 0 && next === null) return null;
  return (
    <section aria-labelledby="blocked">
      <h2 id="blocked" tabIndex={-1}>
        {isCalm ? 'Now' : 'Blocked now'}
      </h2>
      <RequestSearch {...overview.requests} />
      <ul class="blocked">
        {blocked.map((each) => (
          <BlockedLine key={`${each.state} ${each.id}`} blocked={each} showsNamespace={showsNamespace} />
        ))}
        {isLive && isClear && agents.only && <OnlyLine key={agents.only.name} agent={agents.only} />}
        {processes.map((each) => (
          <ProcessLine key={each.name} {...each} />
        ))}
        {isLive && isClear && agents.count > 1 && (
          <li class="calm">
            None of the {counted(agents.count, 'agent')} is denied, stopped or waiting for approval.
          </li>
        )}
      </ul>
      {blockedNotListed > 0 && (
        <p class="next">
          Not listed:{' '}
          <Link to={BY_STATE} class="link shown" onFollow={showSpend}>
            {counted(blockedNotListed, 'more blocked agent')}
          </Link>
          .
        </p>
      )}
      {next && <Next next={next} />}
    </section>
  );
}

/** Leads to the approval requests that do not fit into the list. */
function RequestSearch({ open, listed }: Overview['requests']) {
  const { request } = address.value;
  if (request === '' && open === listed) return null;
  return (
    <p class="requests">
      <SearchBox label="Find a request" value={request} toAddress={(text) => ({ request: text })} />
      <span>
        Showing {listed} of {counted(open, 'open approval request')}.
      </span>
    </p>
  );
}

function ProcessLine({ name, isResponding, pageUrl }: ProcessRow) {
  return (
    <li class="calm">
      <bdi>{name}</bdi> is {isResponding ? 'running' : 'not responding'}.{' '}
      {isResponding && pageUrl && (
        <a class="link shown" href={pageUrl}>
          Open its live page
        </a>
      )}
    </li>
  );
}

function BlockedLine({
  blocked,
  showsNamespace,
}: {
  readonly blocked: Blocked;
  readonly showsNamespace: boolean;
}) {
  const namespaces = new Set(blocked.agents.map(({ namespace }) => namespace));
  return (
    <li class={blocked.state}>
      <div class="who">
        <Who blocked={blocked} />
        <span class="state">{blockedWords(blocked)}</span>
        {showsNamespace && namespaces.size > 0 && <span class="state">in {[...namespaces].join(', ')}</span>}
      </div>
      <div class="says">
        <p>{blocked.sentence}</p>
        <ToolArguments row={blocked} />
        <RememberButtons blocked={blocked} />
      </div>
      <When blocked={blocked} />
      <div class="do">
        <BlockedButtons blocked={blocked} />
      </div>
    </li>
  );
}

function Who({ blocked }: { readonly blocked: Blocked }) {
  const [first, second] = blocked.agents;
  if (first === undefined) return <Name text={whoIsBlocked(blocked)} />;
  if (second === undefined) return <AgentLink agent={first} />;
  const names = blocked.agents.map(({ name }) => name).join(', ');
  return (
    <>
      <Link to={BY_STATE} onFollow={showSpend}>
        {whoIsBlocked(blocked)}
      </Link>
      <span class="state">
        <Name text={blocked.target ?? (blocked.count > blocked.agents.length ? `${names}, …` : names)} />
      </span>
    </>
  );
}

function When({ blocked }: { readonly blocked: Blocked }) {
  const [when, then] = whenWords(blocked, nowMs.value);
  return (
    <div class="when">
      <b>{when}</b> <span>{then}</span>
    </div>
  );
}

function whenWords({ answerBy, until, since, limit }: Blocked, now: number): [string, string] {
  if (answerBy !== null) return [`Respond by ${clockTime(answerBy, now)}`, 'then it expires'];
  if (until !== null) return [`Until ${clockTime(until, now)}`, `in ${toDuration(Date.parse(until) - now)}`];
  const lasted = since === null ? '' : `started ${toDuration(now - Date.parse(since))} ago`;
  return [limit?.unit === 'Concurrency' ? 'Until a call ends' : limit ? 'No reset' : 'No expiry', lasted];
}

/** The row shown when there is only one agent. It appears even though the agent is not blocked. */
function OnlyLine({ agent }: { readonly agent: AgentRef }) {
  const path = `agents/${encodeURIComponent(agent.name)}`;
  const { value } = usePolled<AgentReply>(path, { namespace: agent.namespace });
  return (
    <li class="only">
      <div class="who">
        <AgentLink agent={agent} />
        <span class="state">{value?.state && STATE_WORDS[value.state]}</span>
      </div>
      <p class="says">{value?.sentence}</p>
      <div class="do">{value?.mayStop && <StopButton agent={agent} />}</div>
    </li>
  );
}

function Next({ next: { name, limit, at } }: { readonly next: NonNullable<Overview['next']> }) {
  const span = `${limit.period === null || limit.period === 'Total' ? '' : 'for '}${spanWords(limit)}`;
  return (
    <p class="next">
      Next:{' '}
      <Link to={{ view: 'limits' }} class="link shown">
        <Name text={name} />
      </Link>{' '}
      reaches its {quotaWords(limit)} {span} at about {clockTime(at, nowMs.value)}.
    </p>
  );
}
