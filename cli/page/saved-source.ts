// The web UI's data source for a state folder and the running processes. It holds no lock between requests.

import { join } from 'node:path';
import { withoutGeneratedUser } from '../../core/approvals/approval.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import type { AgentActivity } from '../../core/page/agent-activity.ts';
import type { PageState } from '../../core/page/page-source.ts';
import { PAST_DAYS } from '../../core/page/spend-table.ts';
import { MAX_KEYS } from '../../core/view/limit-view.ts';
import { HISTORY_FILE, type OpenHistory, openHistory } from '../../lib/history/sqlite-history.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { PageSource } from '../../web/server/page-source.ts';
import {
  fetchWholeCall,
  listApprovals,
  readAllVerdicts,
  withTrusted,
} from '../approvals/machine-approvals.ts';
import { readHistories } from '../budgets/machine-budgets.ts';
import { userStateFolder } from '../command/state-folder.ts';
import {
  describeLeftOut,
  folderHistory,
  type HistorySource,
  machineHistory,
} from '../history/history-source.ts';
import { fetchViews, reconcileViews } from '../machine/live-view.ts';
import { allFoldersOf, foldersOf, type Machine, savesIn } from '../machine/machine.ts';
import { listPlans } from '../machine/machine-plans.ts';
import { mergeLimits, mergeViews } from '../machine/merge-views.ts';
import { readSavedBudgets, toLimit } from '../machine/saved-budgets.ts';
import { listStops, readStopHistory } from '../stops/machine-stops.ts';
import { findRunningAgents, mergeAgents } from './running-agents.ts';
import { SavedDenials } from './saved-denials.ts';

/** Serves what `find` returns at each request. The user's stops are always included. */
export function openSavedSource(
  find: () => Machine,
  env: NodeJS.ProcessEnv,
): PageSource & { close(): Promise<void> } {
  const { folder = '' } = find();
  const history = openMachineHistory(find, folder);
  const home = userStateFolder(env) ?? folder;
  const denials = new SavedDenials(() => foldersOf(find()));
  const readStops = () => readStopHistory([home, ...allFoldersOf(find())]);
  const readAgents = async (toMs: number): Promise<AgentActivity[]> => {
    const fromMs = toMs - PAST_DAYS * DAY_MS;
    const rows = await history.query({ fromMs, toMs, by: ['namespace', 'agent'] });
    // Filter by agent, because the user's folder may also contain the denied calls of runs that used another one.
    return (await denials.since(fromMs)).filter(({ namespace, agent }) =>
      rows.some((row) => row.namespace === namespace && row.agent === agent && row.denied + row.held > 0),
    );
  };
  const readState = async (): Promise<PageState> => ({
    ...(await readLiveState(find(), await readAgents(Date.now()))),
    stops: await listStops(await readStops(), find().sidecars),
  });
  const readActions = async () => ({
    stops: await readStops(),
    answers: await readAllVerdicts(allFoldersOf(find())),
    budgets: readHistories(allFoldersOf(find())),
    policies: [],
  });
  const fail = (error: NodeJS.ErrnoException): never => {
    const cause = `failed to read ${home} (${error.code}): check its permissions and the disk`;
    throw error instanceof Problem ? error : new Problem('UNAVAILABLE', cause, error);
  };
  // `createMachineAccess` replaces the actions with ones that have the request's confirmation codes.
  const refuse = (): Promise<never> =>
    Promise.reject(new Problem('FORBIDDEN', 'A confirmation code is required.'));
  return {
    history,
    state: () => readState().catch(fail),
    actions: () => readActions().catch(fail),
    approvals: async () => {
      const requests = (await listApprovals(find())).map(({ approval }) => approval);
      return withTrusted(requests, allFoldersOf(find())).map(withoutGeneratedUser);
    },
    approvalCall: (id) => fetchWholeCall(find(), id),
    stop: refuse,
    answer: refuse,
    findBudgets: refuse,
    changeBudget: refuse,
    close: history.close,
  };
}

function openMachineHistory(find: () => Machine, folder: string): Omit<OpenHistory, 'add'> {
  const opened = openHistory(join(folder, HISTORY_FILE));
  const saved = (each: string): HistorySource => ({
    ...folderHistory(each),
    ...(each === folder && { query: (asked) => opened.query(asked) }),
  });
  return {
    query: async (asked) => [...(await machineHistory(find(), undefined, saved).query(asked))],
    revisions: async (spans) => {
      const revisions = await opened.revisions(spans);
      // Only this folder's revisions are known, so while a process saves elsewhere, cached totals expire after 5 s.
      const tick = find().sidecars.some((each) => !savesIn(each, folder))
        ? Math.floor(Date.now() / 5_000)
        : 0;
      return spans.map((_, at) => (revisions[at] ?? 0) + tick);
    },
    close: () => opened.close(),
  };
}

async function readLiveState(machine: Machine, denied: AgentActivity[]): Promise<Omit<PageState, 'stops'>> {
  const [live, requests] = await Promise.all([fetchViews(machine), listApprovals(machine)]);
  const views = reconcileViews(machine, live);
  const runningAgents = findRunningAgents(views);
  const toolRules = views.flatMap((view) => view.toolRules ?? []);
  const gaps = await describeLeftOut(machine);
  let { limits, omittedKeys } = mergeViews(views);
  try {
    limits = mergeLimits([
      ...limits,
      ...(machine.folder === undefined ? [] : readSavedBudgets(machine.folder)).map(toLimit),
    ]);
  } catch (error) {
    gaps.push(`Saved budgets are not shown: ${toProblem(error).message}`);
  }
  return {
    limits: limits.slice(0, MAX_KEYS),
    omittedKeys: omittedKeys + Math.max(0, limits.length - MAX_KEYS),
    savedNote: `This is the usage saved in ${machine.folder}. Earlier denied calls are listed only for flyball run.`,
    gaps,
    processes: machine.sidecars.map((each) => ({
      name: each.name,
      isResponding: live.some(({ sidecar }) => sidecar === each),
      pageUrl: each.pageUrl,
    })),
    plans: listPlans(machine, live),
    revision: 0,
    sidecars: { connected: live.length, silent: 0, behind: 0 },
    agents: mergeAgents([...runningAgents, ...denied]),
    runningAgents,
    toolRules: [...new Map(toolRules.map((row) => [JSON.stringify(row), row])).values()],
    approvals: requests
      .map(({ approval }) => withoutGeneratedUser(approval))
      .filter(({ state }) => state === 'open'),
  };
}
