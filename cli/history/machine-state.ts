// The limits, agents, stops and approval requests of a machine. `page`, `top` and `usage` all show this state.

import { withoutGeneratedUser } from '../../core/approvals/approval.ts';
import { withEnded } from '../../core/page/ended-agents.ts';
import type { PageLimit, PageState, PageStop } from '../../core/page/page-source.ts';
import { ruleIdPrefixOf } from '../../core/policy/plan.ts';
import { MAX_KEYS, toKeyId } from '../../core/view/limit-view.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { listApprovals } from '../approvals/machine-approvals.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { type LiveView, reconcileViews } from '../machine/live-view.ts';
import { allFoldersOf, type Machine, savesIn } from '../machine/machine.ts';
import { isUsed, mergeLimits } from '../machine/merge-views.ts';
import { listStops, readStopHistory } from '../stops/machine-stops.ts';
import { EndedRuns, type EndedState } from './ended-runs.ts';
import type { HistorySource } from './history-source.ts';
import { findRunningAgents } from './running-agents.ts';

const NOTHING: EndedState = { agents: [], limits: [], stops: [], files: new Map() };

/** A running process is a scope, named by its origin. See `AgentCaller.scopes`. */
export class MachineState {
  readonly #home: string | undefined;
  readonly #ended: EndedRuns;

  constructor(env: NodeJS.ProcessEnv) {
    this.#home = userStateFolder(env);
    this.#ended = new EndedRuns(env);
  }

  /**
   * `live` has the views of the machine's processes. If the saved usage cannot be read, `gaps` says so.
   * @throws (as a rejection) If the stops cannot be read.
   */
  async read(
    machine: Machine,
    live: readonly LiveView[],
    history: Pick<HistorySource, 'query'>,
  ): Promise<PageState & { readonly gaps: readonly string[] }> {
    const gaps: string[] = [];
    const [ended, requests, stops] = await Promise.all([
      machine.folder === undefined
        ? NOTHING
        : this.#ended.read(machine.folder, history).catch((error: unknown) => {
            gaps.push(`Saved budgets are not shown: ${toProblem(error).message}`);
            return NOTHING;
          }),
      listApprovals(machine),
      this.readStopHistory(machine).then((actions) => listStops(actions, machine.sidecars)),
    ]);
    const views = reconcileViews(machine, live);
    const limits = mergeLimits([
      ...views.flatMap((view) => view.limits),
      ...withLiveKeys(
        ended,
        views.filter((_, at) => live[at] && savesIn(live[at].sidecar, machine.folder)),
      ),
    ]);
    return {
      gaps,
      limits: withFiles(limits.slice(0, MAX_KEYS), ended.files),
      omittedKeys: Math.max(0, limits.length - MAX_KEYS, ...views.map((each) => each.omittedKeys)),
      revision: 0,
      sidecars: { connected: live.length, silent: 0, behind: 0 },
      agents: withEnded(findRunningAgents(live, views), ended.agents),
      stops: [...stops, ...mergeStops([...live.flatMap(toPolicyStops), ...ended.stops])],
      approvals: requests
        .map(({ approval }) => withoutGeneratedUser(approval))
        .filter(({ state }) => state === 'open'),
    };
  }

  /** The user's stops and resumes, oldest first. A machine at a URL has none. */
  async readStopHistory(machine: Machine): ReturnType<typeof readStopHistory> {
    if (machine.folder === undefined) return [];
    return readStopHistory([this.#home ?? machine.folder, ...allFoldersOf(machine)]);
  }
}

/**
 * A running process knows its keys best: their open calls, and the amount of a flag. A saved key that it does not list
 * yet still applies to it if it has that limit.
 */
function withLiveKeys({ limits }: EndedState, views: readonly Pick<PageState, 'limits'>[]): PageLimit[] {
  const live = views.flatMap((view) => view.limits).filter(({ key }) => key.pid === undefined);
  const keys = new Map(live.filter(isUsed).map((limit) => [toKeyId(limit), limit]));
  const ruleOf = (limit: PageLimit): string => toKeyId({ ...limit, key: {} }) + limit.burst;
  const enforcing = Map.groupBy(live, ruleOf);
  return limits.map((saved) => {
    const [own, { scopes = [] }] = [keys.get(toKeyId(saved)), saved];
    if (own !== undefined) return { ...own, scopes };
    const more = enforcing.get(ruleOf(saved))?.flatMap((each) => each.scopes ?? []);
    return { ...saved, scopes: [...scopes, ...new Set(more)] };
  });
}

/** Names the policy file of the limits whose names are not unique. */
function withFiles(limits: readonly PageLimit[], files: EndedState['files']): PageLimit[] {
  const byName = Map.groupBy(limits, ({ policy, limit }) => `${policy}/${limit}`);
  return limits.map((view) => {
    const { policy, limit, project } = view;
    const isUnique = byName.get(`${policy}/${limit}`)?.every((each) => each.project === project);
    const [namespace, name = ''] = policy.split('/');
    const file = files.get(
      ruleIdPrefixOf({ namespace: namespace || undefined, name, ...(project && { project }) }),
    );
    return isUnique || file === undefined ? view : { ...view, file };
  });
}

function toPolicyStops({ sidecar, view: { policyStops = [] } }: LiveView): PageStop[] {
  return policyStops.map((stop) => ({
    ...stop,
    untilMs: stop.untilMs ?? Number.POSITIVE_INFINITY,
    scopes: [sidecar.origin.origin],
  }));
}

function mergeStops(stops: readonly PageStop[]): PageStop[] {
  const copies = Map.groupBy(stops, ({ by, target, untilMs }) =>
    JSON.stringify([typeof by === 'string' ? by : by.name, target, untilMs]),
  );
  return [...copies.values()].flatMap((own) =>
    own.slice(0, 1).map((stop) => ({ ...stop, scopes: own.flatMap(({ scopes = [] }) => scopes) })),
  );
}
