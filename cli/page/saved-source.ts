// The web UI's data source for a state folder and the running processes. It holds no lock between requests.

import { join } from 'node:path';
import { withoutGeneratedUser } from '../../core/approvals/approval.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import type { AgentActivity } from '../../core/page/agent-activity.ts';
import type { PageState } from '../../core/page/page-source.ts';
import { PAST_DAYS } from '../../core/page/spend-table.ts';
import { toNameKey } from '../../core/page/viewer-context.ts';
import { HISTORY_FILE, type OpenHistory, openHistory } from '../../lib/history/sqlite-history.ts';
import { Problem } from '../../lib/runtime/problem.ts';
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
import { MachineState } from '../history/machine-state.ts';
import { mergeAgents } from '../history/running-agents.ts';
import { fetchViews, type LiveView } from '../machine/live-view.ts';
import { allFoldersOf, foldersOf, type Machine, savesIn } from '../machine/machine.ts';
import { listPlans } from '../machine/machine-plans.ts';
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
  const reader = new MachineState(env);
  const readState = async (): Promise<PageState> => {
    const machine = find();
    const live = await fetchViews(machine);
    const state = await reader.read(machine, live, history);
    return withDetails(state, { machine, live }, await denials.since(Date.now() - PAST_DAYS * DAY_MS));
  };
  const readActions = async () => ({
    stops: await reader.readStopHistory(find()),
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
    ...(each === folder && { query: (asked) => opened.query(asked), open: undefined }),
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

/** Adds what only the web UI shows. `denied` are the saved denials. */
async function withDetails(
  state: PageState,
  { machine, live }: { readonly machine: Machine; readonly live: readonly LiveView[] },
  denied: readonly AgentActivity[],
): Promise<PageState> {
  const toolRules = live.flatMap(({ view }) => view.toolRules ?? []);
  // The user's folder may also contain the denied calls of runs that used another one.
  const known = new Set(state.agents.map(({ namespace, agent }) => toNameKey(namespace, agent)));
  return {
    ...state,
    savedNote: `This is the usage saved in ${machine.folder}. Earlier denied calls are listed only for flyball run.`,
    gaps: [...(await describeLeftOut(machine)), ...(state.gaps ?? [])],
    processes: machine.sidecars.map((each) => ({
      name: each.name,
      isResponding: live.some(({ sidecar }) => sidecar === each),
      pageUrl: each.pageUrl,
    })),
    plans: listPlans(machine, live),
    agents: mergeAgents([
      ...state.agents,
      ...denied.filter((each) => known.has(toNameKey(each.namespace, each.agent))),
    ]),
    toolRules: [...new Map(toolRules.map((row) => [JSON.stringify(row), row])).values()],
  };
}
