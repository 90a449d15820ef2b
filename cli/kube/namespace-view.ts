// Merges the views of a namespace's sidecars for `kubectl flyball top -n`.

import type { KeyView } from '../../core/view/limit-view.ts';
import type { AgentView, TopView } from '../../sidecar/observe/views/top-view.ts';
import { PLAIN } from '../command/output-style.ts';
import { topPage } from '../top/top-page.ts';
import type { AgentRate } from '../top/usage-rates.ts';

/** The view of one sidecar, with the rates of its agents. */
export type SidecarView = Pick<TopView, 'flyball' | 'revision' | 'limits' | 'omittedKeys'> & {
  readonly agents: readonly (AgentView & AgentRate)[];
};

export type NamespaceView = SidecarView & {
  readonly namespace: string;
  /** The number of running sidecars in the namespace, and the number included in this view. */
  readonly sidecars: { readonly running: number; readonly read: number };
};

/**
 * Merges the sidecars' views. Agents with the same name are summed. If several sidecars report the same key, the
 * highest usage is shown. The version and revision come from the sidecar with the oldest revision.
 */
export function toNamespaceView(
  namespace: string,
  views: readonly SidecarView[],
  running: number,
): NamespaceView {
  const agents = Map.groupBy(
    views.flatMap((view) => view.agents),
    ({ agent }) => agent,
  );
  const fullestLast = views.flatMap(({ limits }) => limits).sort((a, b) => a.usedPercent - b.usedPercent);
  const keys = [...new Map(fullestLast.map((limit) => [idOf(limit, limit.key), limit])).values()];
  // Until a call creates a key for a limit, a sidecar lists the limit in a placeholder row. Drop that row if another
  // sidecar has a key for the limit.
  const met = new Set(keys.filter(hasKey).map((limit) => idOf(limit, {})));
  const [oldest] = views.toSorted((a, b) => a.revision - b.revision);
  return {
    namespace,
    flyball: oldest?.flyball ?? '',
    revision: oldest?.revision ?? 0,
    sidecars: { running, read: views.length },
    agents: [...agents.keys()].sort().flatMap((name) => agents.get(name)?.reduce(add) ?? []),
    limits: keys
      .filter((limit) => hasKey(limit) || !met.has(idOf(limit, {})))
      .sort((a, b) => b.usedPercent - a.usedPercent),
    omittedKeys: Math.max(0, ...views.map(({ omittedKeys }) => omittedKeys)),
  };
}

/** Renders the view in the single-sidecar layout, plus a line with the number of sidecars read. */
export function namespacePage(view: NamespaceView, style = PLAIN): readonly string[] {
  const { running, read } = view.sidecars;
  const rates = new Map(view.agents.map((each) => [each.agent, each]));
  const lines = topPage(
    { ...view, atMs: 0 },
    (agent) => rates.get(agent) ?? { callsPerSecond: 0, tokensPerMinute: 0 },
    style,
  );
  const rest =
    read < running ? '; the others are not included: use kubectl flyball explain POD to inspect one' : '';
  return lines.toSpliced(1, 0, `showing data from ${read} of ${running} sidecars${rest}`);
}

function add<Row extends object>(sum: Row, row: Row): Row {
  const added = Object.entries(row).map(([name, value]) => {
    const before: unknown = Reflect.get(sum, name);
    return [name, typeof value === 'number' && typeof before === 'number' ? before + value : value];
  });
  return Object.fromEntries(added) as Row; // The cast is safe: the object has all the fields of a row.
}

function hasKey({ key }: KeyView): boolean {
  return Object.keys(key).length > 0;
}

function idOf({ policy, limit, windowSeconds, period, verifiedUser }: KeyView, key: KeyView['key']): string {
  return JSON.stringify([
    policy,
    limit,
    windowSeconds,
    period,
    key,
    Object.keys(key).length > 0 && verifiedUser,
  ]);
}
