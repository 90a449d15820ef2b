// The agents and limits of a machine's processes, with each call and each shared budget counted once.

import { attempt } from '../../core/common/attempt.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import type { KeyView } from '../../core/view/limit-view.ts';
import { sumUsage } from '../../sidecar/observe/records/usage-totals.ts';
import type { AgentView, TopView } from '../../sidecar/observe/views/top-view.ts';
import { realPathOf } from '../../sidecar/state/known-folders.ts';
import { askAll, foldersOf, type Machine, type SidecarReply } from './machine.ts';
import { isUsed, toKeyId } from './merge-views.ts';
import type { LocalSidecar } from './registry.ts';
import { readSavedBudgets, toLimit, withSavedUsage } from './saved-budgets.ts';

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

/** Prepares views for `mergeViews`. A key that several processes count separately gets the part `pid`. */
export function reconcileViews(machine: Machine, live: readonly LiveView[]): TopView[] {
  const saved = new Map(
    foldersOf(machine).map((folder) => {
      const records = attempt(() => readSavedBudgets(folder)) ?? [];
      return [realPathOf(folder), new Map(records.map((record) => [toKeyId(toLimit(record)), record]))];
    }),
  );
  const home = realPathOf(machine.folder ?? '');
  const copies = Map.groupBy(live.flatMap(({ view }) => view.limits).filter(isUsed), toKeyId);
  const reconcile = (given: KeyView, { storage, pid }: LocalSidecar, folder: string | undefined): KeyView => {
    const id = toKeyId(given);
    const record = folder === undefined ? undefined : saved.get(folder)?.get(id);
    // An idle process has not seen what the others spent or added since its last call.
    const limit = record === undefined ? given : withSavedUsage(given, record);
    if (folder === home && (record !== undefined || limit.machineWide)) return limit;
    const hasTwin = saved.get(home)?.has(id) === true || copies.get(id)?.length !== 1;
    const isSeparate = hasTwin && isUsed(limit) && storage !== 'control';
    return isSeparate ? { ...limit, key: { ...limit.key, pid: String(pid) } } : limit;
  };
  return live.map(({ sidecar, view }) => {
    const forwards = live.some((outer) => sidecar.outerPids.includes(outer.sidecar.pid));
    const folder = sidecar.storage === 'folder' ? realPathOf(sidecar.folder ?? '') : undefined;
    const limits = view.limits.map((limit) => reconcile(limit, sidecar, folder));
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
