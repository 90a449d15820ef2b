// Merges the views of several sidecars: those of a machine, or of a namespace.

import type { PageLimit } from '../../core/page/page-source.ts';
import { type KeyView, rankOfKey, toKeyId } from '../../core/view/limit-view.ts';
import type { AgentView, TopView } from '../../sidecar/observe/views/top-view.ts';

/** An agent with its rates over the last minute, including denied calls. */
export type RatedAgent = AgentView & { readonly callsPerSecond: number; readonly tokensPerMinute: number };

export type MergedView = Pick<
  TopView,
  'flyball' | 'namespace' | 'revision' | 'limits' | 'omittedKeys' | 'plans'
> & {
  readonly agents: readonly RatedAgent[];
};

/** Sums agents with the same name. The version and revision come from the sidecar with the oldest revision. */
export function mergeViews(views: readonly TopView[]): MergedView {
  const rows = views.flatMap((view) => view.agents);
  const agents = [...Map.groupBy(rows, ({ agent }) => agent).values()].map((own) =>
    withRates(own.reduce(add)),
  );
  const [oldest] = views.toSorted((a, b) => a.revision - b.revision);
  return {
    flyball: oldest?.flyball ?? '',
    namespace: oldest?.namespace ?? '',
    revision: oldest?.revision ?? 0,
    agents: agents.sort((a, b) => (a.agent < b.agent ? -1 : 1)),
    limits: mergeLimits(views.flatMap(({ limits }) => limits)).map(({ scopes: _, ...limit }) => limit),
    omittedKeys: Math.max(0, ...views.map(({ omittedKeys }) => omittedKeys)),
  };
}

/** Lists each key once for each of its sizes, with its highest usage and all its scopes. Those that block come first. */
export function mergeLimits(all: readonly PageLimit[]): PageLimit[] {
  const used = new Set(all.filter(isUsed).map((limit) => toKeyId({ ...limit, key: {} })));
  const keys = all.filter((limit) => isUsed(limit) || !used.has(toKeyId(limit)));
  keys.sort((a, b) => rankOfKey(b) - rankOfKey(a));
  return [...Map.groupBy(keys, (limit) => toKeyId(limit) + limit.burst).values()].flatMap((copies) =>
    copies.slice(0, 1).map((limit) => ({ ...limit, scopes: copies.flatMap(({ scopes = [] }) => scopes) })),
  );
}

/** False for the placeholder row that a sidecar lists until a call creates a key for the limit. */
export function isUsed({ key, remaining, burst }: KeyView): boolean {
  return Object.keys(key).length > 0 || remaining !== burst;
}

function withRates(agent: AgentView): RatedAgent {
  const { callsLastMinute = 0, tokensLastMinute = 0 } = agent;
  return { ...agent, callsPerSecond: callsLastMinute / 60, tokensPerMinute: tokensLastMinute };
}

function add(sum: AgentView, row: AgentView): AgentView {
  const added = Object.entries(row).map(([name, value]) => {
    const before: unknown = Reflect.get(sum, name);
    return [name, typeof value === 'number' && typeof before === 'number' ? before + value : value];
  });
  return { ...sum, ...Object.fromEntries(added) };
}
