// The views that a sidecar serves. An agent sees its own limits, usage and decisions; the operator sees everything.

import { UNKNOWN, UNREADABLE_MODEL } from '../../../core/call/call.ts';
import type { AgentActivity } from '../../../core/page/agent-activity.ts';
import { toToolRuleRows } from '../../../core/page/tool-rules.ts';
import { defaultOrigin } from '../../../core/providers/catalog.ts';
import { lowestCeiling } from '../../../core/subscriptions/plan-ceiling.ts';
import {
  mergePlanRows,
  type PlanRow,
  toPlanRows,
  toPlansField,
} from '../../../core/subscriptions/plan-rows.ts';
import type { PlanView } from '../../../core/subscriptions/plan-view.ts';
import { toAllLimits } from '../../../core/view/limit-view.ts';
import { JOIN_PROTOCOL } from '../../../lib/admin/join-protocol.ts';
import { digestUpstreamUrl, showUpstreamUrl } from '../../../lib/agent-env/upstream-url.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Governor } from '../../call/governor.ts';
import type { OpenCount } from '../../call/open-calls.ts';
import { agentOf, type Workload } from '../../identity/identity.ts';
import type { KeySources } from '../../identity/key-reader.ts';
import type { SidecarTokens } from '../../identity/user-tokens.ts';
import { OTHER_SERVICE, PROVIDERS, type Provider } from '../../protocol/providers.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { LogEntry } from '../records/decision-log.ts';
import type { MinuteUsage } from '../records/last-minute.ts';
import type { UsageRow } from '../records/usage-totals.ts';
import {
  type LimitsView,
  type OwnLimitStatus,
  ownLimitStatuses,
  toLimitsView,
  type ViewQuery,
} from './limits-view.ts';
import { withOwnAgent, withOwnRun } from './own-standing.ts';
import { plansOfRun } from './plans-view.ts';
import { type TopView, toAgentViews } from './top-view.ts';

/** The identity of this sidecar: `GET /v1/about`. */
export type AboutView = {
  /** Version of the sidecar. */
  readonly flyball: string;
  /** The versions of the join protocol that it speaks. */
  readonly joinProtocols: readonly number[];
  readonly agent: string;
  readonly namespace: string;
  /** Identifies the process. Each process has its own buckets and totals. */
  readonly pod: string;
  /** The URL of each upstream, by name, in the form of `showUpstreamUrl`. */
  readonly upstreams: Readonly<Record<string, string>>;
  /** The digest of each of `upstreams` whose path is hidden. Absent if there is none. */
  readonly upstreamDigests?: Readonly<Record<string, string>>;
  /** The upstreams that speak the API of a model provider. */
  readonly providers: readonly string[];
  /** The API of each of `providers`, such as `vllm`. */
  readonly apis: Readonly<Record<string, string>>;
  /** The origin of each catalog provider, by name. Entries in `upstreams` take precedence. */
  readonly catalog: Readonly<Record<string, string>>;
  /** Absent unless the forward proxy is turned on. */
  readonly forwardProxy?: true;
  /** The lowest enforced plan ceiling, if there is one. */
  readonly planCeilingPercent?: number | undefined;
  /** Whether any policy names this agent. Omitted if unknown. A run of 0.7 then names a script after its interpreter. */
  readonly isNamedByPolicy?: boolean;
};

/** One agent's usage since the sidecar started: `GET /v1/usage`. */
export type UsageView = {
  readonly agent: string;
  readonly pod: string;
  /** The agent's calls in progress. Their usage is not in the rows yet. */
  readonly openCalls: number;
  readonly usage: readonly UsageRow[];
  /** The subscription plans of the run in the path; absent if there are none. */
  readonly plans?: readonly PlanRow[];
};

/** The data sources for the views. */
export type ViewSources = {
  readonly version: string;
  readonly governor: Governor;
  readonly workload: Workload;
  readonly userTokens: Pick<SidecarTokens, 'withoutToken'>;
  readonly clock: Clock;
  readonly upstreams: ReadonlyMap<string, Upstream>;
  readonly providers: readonly Provider[];
  readonly hasHistory: boolean;
  readonly isForwardProxy: boolean;
  readonly namesAgent?: ((agent: string) => boolean) | undefined;
  usage(): readonly UsageRow[];
  plans(): readonly PlanView[];
  lastMinute(agent: string): MinuteUsage | undefined;
  decision(id: string): LogEntry | undefined;
  openByAgent(): ReadonlyMap<string, OpenCount>;
  activity(): readonly AgentActivity[];
};

/** The views of one sidecar. */
export type OwnViews = OwnRoutes & {
  limits(query: ViewQuery, sources?: KeySources): LimitsView;
  /** The same limits as `limits`, as raw statuses. */
  limitStatuses(query: ViewQuery): OwnLimitStatus[];
};

/** How long the top view is cached. Building it reads every bucket. */
const TOP_REUSE_MS = 250;

/** The JSON-ready data of the endpoints. `agent` is undefined if the path names none. */
export interface OwnRoutes {
  /** The identity of this sidecar, and where it forwards calls. */
  about(agent: string | undefined): object;
  /** One agent's limits, filtered to the keys of `user`, `session` and `sources`. */
  limits(query: ViewQuery, sources?: KeySources): unknown;
  /** One agent's usage, and the subscription plans of one of its runs. */
  usage(agent: string | undefined, run?: string): unknown;
  /**
   * One of the last 10,000 decisions, or undefined. If the path names an agent, only that agent's decisions are found.
   */
  decision(id: string, agent: string | undefined): unknown;
  /** Every limit and agent. */
  top(): unknown;
}

export function createOwnViews(sources: ViewSources): OwnViews {
  const { governor, workload } = sources;
  const nameOf = (named: string | undefined): string => agentOf(workload, named).agent;
  const rowsOf = (agent: string): UsageRow[] => sources.usage().filter((row) => row.agent === agent);
  const namesOf = (named: string | undefined): ReadonlySet<string> =>
    new Set([
      UNKNOWN,
      UNREADABLE_MODEL,
      ...rowsOf(nameOf(named)).flatMap((row) => [row.upstream, row.subject]),
    ]);
  let top: TopView | undefined;
  return {
    about: (named): AboutView => ({
      flyball: sources.version,
      joinProtocols: [JOIN_PROTOCOL],
      agent: nameOf(named),
      ...(sources.isForwardProxy && { forwardProxy: true }),
      ...(sources.namesAgent && { isNamedByPolicy: sources.namesAgent(nameOf(named)) }),
      planCeilingPercent: lowestCeiling(governor.active.policies.ceilings, 'Enforce')?.percent,
      namespace: workload.tenant,
      pod: workload.pod,
      ...showUpstreams(sources.upstreams),
      providers: [...sources.upstreams].flatMap(([name, { service }]) =>
        service === OTHER_SERVICE ? [] : name,
      ),
      apis: apisOf(sources.upstreams),
      catalog: Object.fromEntries(sources.providers.flatMap(toOriginEntry)),
    }),
    limits: (query, given) =>
      toLimitsView(governor.views, workload, complete(sources, query, given), namesOf(query.agent)),
    limitStatuses: (query) =>
      ownLimitStatuses(governor.views, workload, complete(sources, query), namesOf(query.agent)),
    usage: (named, run): UsageView => {
      const agent = nameOf(named);
      return {
        agent,
        pod: workload.pod,
        openCalls: sources.openByAgent().get(agent)?.open ?? 0,
        usage: rowsOf(agent),
        ...toPlansField(plansOfRun(sources.plans(), { agent, run, user: undefined })),
      };
    },
    decision: (id, agent) => {
      const entry = sources.decision(id);
      return agent === undefined || entry?.decision.agent === nameOf(agent) ? entry : undefined;
    },
    top: () => {
      const atMs = sources.clock.nowMs();
      if (top === undefined || atMs - top.atMs >= TOP_REUSE_MS) top = toTop(sources, atMs);
      return top;
    },
  };
}

/** Adds what this sidecar knows about the requester. */
function complete(
  { governor, userTokens }: ViewSources,
  query: ViewQuery,
  given: KeySources = {},
): ViewQuery {
  return { keys: governor.active.readKeys?.(given), withoutToken: userTokens.withoutToken, ...query };
}

function showUpstreams(all: ViewSources['upstreams']): Pick<AboutView, 'upstreams' | 'upstreamDigests'> {
  const rows = [...all].map(([name, { origin, paths, service }]) => {
    const url = origin + paths.base;
    return { name, url, shown: showUpstreamUrl(url, service === OTHER_SERVICE ? 'tool' : 'model') };
  });
  const digests = rows
    .filter(({ url, shown }) => shown !== url)
    .map(({ name, url }) => [name, digestUpstreamUrl(url)]);
  return {
    upstreams: Object.fromEntries(rows.map(({ name, shown }) => [name, shown])),
    ...(digests.length > 0 && { upstreamDigests: Object.fromEntries(digests) }),
  };
}

function toOriginEntry({ name, catalog }: Provider): [string, string][] {
  const origin = catalog && defaultOrigin(catalog);
  return origin === undefined ? [] : [[name, origin]];
}

function apisOf(upstreams: ViewSources['upstreams']): Record<string, string> {
  return Object.fromEntries(
    [...upstreams].flatMap(([name, { service }]) =>
      PROVIDERS.filter((provider) => provider === service).map((provider) => [name, provider.name]),
    ),
  );
}

function toTop(sources: ViewSources, atMs: number): TopView {
  const { version, governor, workload, usage, openByAgent, hasHistory } = sources;
  governor.persistence.refresh();
  const { limits, omittedKeys } = toAllLimits(governor.views);
  return {
    flyball: version,
    namespace: workload.tenant,
    revision: governor.active.policies.revision,
    atMs,
    limits: withOwnRun(limits, workload),
    omittedKeys,
    agents: toAgentViews(usage(), openByAgent()).map((view) => ({
      ...view,
      ...sources.lastMinute(view.agent),
    })),
    ...toPlansField(mergePlanRows(toPlanRows(sources.plans()), sources.clock.wallMs())),
    hasHistory,
    ...(hasHistory && {
      activity: withOwnAgent(sources.activity(), workload, governor).map((each) => ({
        ...each,
        decisions: each.decisions.slice(0, 1),
      })),
      policyStops: governor.active.policies.stops ?? [],
      toolRules: governor.active.policies.tools.flatMap(toToolRuleRows),
    }),
  };
}
