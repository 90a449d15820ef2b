// The agents and limits of a machine's processes, with each call and each shared budget counted once.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { attempt } from '../../core/common/attempt.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import type { PageLimit, PageState } from '../../core/page/page-source.ts';
import { type KeyView, toKeyId } from '../../core/view/limit-view.ts';
import { sumUsage } from '../../sidecar/observe/records/usage-totals.ts';
import type { AgentView, TopView } from '../../sidecar/observe/views/top-view.ts';
import { listBudgetIds, withUsageFile } from '../../sidecar/state/usage/usage-list.ts';
import { askAll, type Machine, type SidecarReply, savesIn } from './machine.ts';
import { isUsed } from './merge-views.ts';
import type { LocalSidecar } from './registry.ts';

export type LiveView = { readonly sidecar: LocalSidecar; readonly view: TopView };

/** Returns the view of each process that responds. */
export async function fetchViews(machine: Machine): Promise<LiveView[]> {
  return toLiveViews(await askForViews(machine));
}

/** Asks each process for its view. */
export function askForViews(machine: Machine): Promise<SidecarReply[]> {
  return askAll(machine, '/v1/top');
}

/** Returns the views among the replies of `askForViews`. */
export function toLiveViews(replies: readonly SidecarReply[]): LiveView[] {
  return replies.flatMap(({ sidecar, body }) => (isTopView(body) ? [{ sidecar, view: body }] : []));
}

/** A view whose limits have the scope of its process. */
export type ScopedView = Omit<TopView, 'limits'> & Pick<PageState, 'limits'>;

/** Prepares views for `mergeViews`. A key that several processes count separately gets the part `pid`. */
export function reconcileViews(machine: Machine, live: readonly LiveView[]): ScopedView[] {
  const copies = Map.groupBy(live.flatMap(({ view }) => view.limits).filter(isUsed), toKeyId);
  const { folder } = machine;
  const saved =
    attempt(() => (folder === undefined ? [] : withUsageFile(folder, 'read', listBudgetIds))) ?? [];
  const savedNames = new Set(saved.map((ruleId) => partsOfRule(ruleId).name));
  const reconcile = (limit: KeyView, sidecar: LocalSidecar): PageLimit => {
    const { storage, pid, origin } = sidecar;
    const isBudget = limit.period !== undefined;
    const isShared =
      storage === 'control' || (savesIn(sidecar, machine.folder) && (isBudget || limit.machineWide));
    const hasTwin =
      copies.get(toKeyId(limit))?.length !== 1 || savedNames.has(`${limit.policy}/${limit.limit}`);
    const isSeparate = hasTwin && isUsed(limit) && !isShared && limit.runOf === undefined;
    return {
      ...limit,
      ...(isSeparate && { key: { ...limit.key, pid: String(pid) } }),
      scopes: [origin.origin],
    };
  };
  return live.map(({ sidecar, view }) => {
    const forwards = live.some((outer) => sidecar.outerPids.includes(outer.sidecar.pid));
    const limits = view.limits.map((limit) => reconcile(limit, sidecar));
    return { ...view, limits, agents: forwards ? view.agents.map(withoutForwarded) : view.agents };
  });
}

/** Names the processes for a heading. The start check of deploy/user/flyball.service looks for its pid here. */
export function describeRunning(replies: readonly SidecarReply[]): string[] {
  return replies
    .filter(({ sidecar }) => sidecar.pid !== 0)
    .map(({ sidecar: { name, origin }, body, tooOld }) =>
      isTopView(body) ? `${name} at ${origin.origin}` : (tooOld ?? `${name} is not responding`),
    );
}

/** Keeps only what the outer sidecar cannot see. */
function withoutForwarded({ agent, held, heldNow, refused, wouldRefuse }: AgentView): AgentView {
  return { ...sumUsage([]), agent, held, heldNow, refused, wouldRefuse, openCalls: heldNow };
}

/** Checks just enough of the body to identify it as a sidecar's response. The other fields are not validated. */
function isTopView(body: unknown): body is TopView {
  const { flyball, limits, agents } = mapOf(body);
  return typeof flyball === 'string' && Array.isArray(limits) && Array.isArray(agents);
}
