// The budgets of this user on this machine. A budget that a running process enforces is changed by that process, which
// requires its confirmation code. All other budgets are changed in their state folder.

import { realpathSync } from 'node:fs';
import { getRawView } from '../../admin/view-client.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import type { BudgetAct, BudgetRecord } from '../../core/extra/budget-act.ts';
import { partsOfRule } from '../../core/extra/budget-name.ts';
import {
  type BudgetSearch,
  type FoundBudgets,
  findBudgets,
  isNamed,
} from '../../core/extra/budget-search.ts';
import { Problem } from '../../runtime/problem.ts';
import { appendBudgetHistory, readBudgetHistory } from '../../sidecar/usage-store/budget-history.ts';
import { changeSavedUse, isRunning, listUse } from '../../sidecar/usage-store/use-list.ts';
import type { Terminal } from '../command/command.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { postConfirmed } from '../confirm/confirmed-action.ts';
import { checkAnswered, findLocalSidecars, type LocalSidecar } from '../confirm/local-sidecars.ts';
import {
  actPath,
  type BudgetMatches,
  type BudgetStore,
  searchPath,
  toFound,
  toResult,
} from './budget-store.ts';

/** Selects among budgets with the same name, by state directory or by process. */
export type MachineFilter = { readonly state?: string | undefined; readonly pid?: string | undefined };

/** A running process with its budgets. `folder` is where it saves them; '' if it does not save them. */
type RunningBudgets = FoundBudgets & { readonly sidecar: LocalSidecar; readonly folder: string };

/** Searches the running processes first, and then the state folder. */
export function machineBudgets(terminal: Terminal, { state, pid }: MachineFilter): BudgetStore {
  const home = userStateFolder(terminal.env);
  return {
    find: async (search) => {
      const running = (await findRunning(terminal, search, state)).filter(
        ({ sidecar }) => pid === undefined || String(sidecar.pid) === pid,
      );
      const named = running.filter(({ rules }) => rules.some((id) => isNamed(id, search.limit)));
      if (named.length > 0) return atProcesses(named, terminal);
      if (pid !== undefined)
        throw new Problem(
          'INVALID',
          `no flyball run or serve with pid ${pid} has this budget: leave out --pid`,
        );
      const found = inFolder(state ?? home, search, terminal);
      return { ...found, rules: [...found.rules, ...running.flatMap(({ rules }) => rules)] };
    },
    history: async () => (home === undefined ? [] : orProblem(home, () => readBudgetHistory(home))),
  };
}

/**
 * Changes budgets that are saved in this folder: through the process that enforces each, or else in the file. Rejects
 * with a Problem.
 */
export async function actOnFolder(
  folder: string,
  acts: readonly BudgetAct[],
  terminal: Terminal,
): Promise<BudgetRecord[]> {
  const running = await findRunning(terminal, { limit: '', key: {} }, folder);
  const isEnforced = ({ bucket }: BudgetAct): boolean =>
    running.some(({ rules }) => rules.includes(bucket.ruleId));
  const confirmed = await actAt(running, acts.filter(isEnforced), terminal);
  return [
    ...confirmed,
    ...actInFile(
      folder,
      acts.filter((act) => !isEnforced(act)),
      terminal,
    ),
  ];
}

async function findRunning(
  { env }: Terminal,
  search: BudgetSearch,
  state: string | undefined,
): Promise<RunningBudgets[]> {
  const found = findLocalSidecars(env, state).map(async (sidecar) => {
    const fetched = await getRawView(sidecar.origin, searchPath(search));
    checkAnswered(sidecar, fetched);
    if (fetched.kind !== 'answered') return [];
    const folder = String(mapOf(fetched.body).folder);
    return [{ ...toFound(fetched.body), sidecar, folder: folder && realPathOf(folder) }];
  });
  return (await Promise.all(found))
    .flat()
    .filter(({ folder }) => state === undefined || folder === realPathOf(state));
}

function realPathOf(folder: string): string {
  try {
    return realpathSync(folder);
  } catch {
    return folder;
  }
}

function atProcesses(named: readonly RunningBudgets[], terminal: Terminal): BudgetMatches {
  const having = named.filter(({ buckets }) => buckets.length > 0);
  const [first = named[0] as RunningBudgets] = having; // `named` is not empty.
  if (having.some((other) => other !== first && (other.folder === '' || other.folder !== first.folder))) {
    const names = having.map(({ sidecar }) => sidecar.name).join(' and ');
    throw new Problem('INVALID', `${names} each have such a budget: choose one with --pid`);
  }
  const { rules, buckets, folder, sidecar } = first;
  const place = folder === '' ? `at ${sidecar.name}` : `in ${folder}`;
  return { rules, buckets, place, act: (acts) => actAt(having, acts, terminal) };
}

/** The processes share their budgets, so the code of any one is enough. The user is prompted only once. */
async function actAt(
  running: readonly RunningBudgets[],
  acts: readonly BudgetAct[],
  terminal: Terminal,
): Promise<BudgetRecord[]> {
  const records: BudgetRecord[] = [];
  const typed: string[] = [];
  for (const act of acts) {
    const untried = typed.slice(-1);
    const readLine = async (question: string): Promise<string> => {
      const line = untried.pop() ?? (await terminal.readLine(question));
      typed.push(line);
      return line;
    };
    const sidecars = running
      .filter(({ rules }) => rules.includes(act.bucket.ruleId))
      .map(({ sidecar }) => sidecar);
    const { answers, problems } = await postConfirmed(sidecars, actPath(act), { ...terminal, readLine }, 1);
    if (answers.length === 0)
      throw new Problem('UNAVAILABLE', `it was not confirmed: ${problems.join('; ')}`);
    records.push({ act, result: toResult(answers[0]) });
  }
  return records;
}

function inFolder(folder: string | undefined, search: BudgetSearch, terminal: Terminal): BudgetMatches {
  if (folder === undefined)
    throw new Problem('INVALID', 'there is no state folder: set HOME or XDG_STATE_HOME, or give --state DIR');
  const saved = listUse(folder).filter((record) => isRunning(record, Date.now()));
  // A limit whose unit or period was edited has left records under its old id.
  const ids = saved.toSorted((a, b) => a.wallMs - b.wallMs).map(({ ruleId }) => ruleId);
  const newest = new Map(ids.map((id) => [partsOfRule(id).name, id]));
  return {
    ...findBudgets([...newest.values()], () => saved, search),
    place: `in ${folder}`,
    act: async (acts) => actInFile(folder, acts, terminal),
  };
}

function actInFile(folder: string, acts: readonly BudgetAct[], { env }: Terminal): BudgetRecord[] {
  const records = acts.length === 0 ? [] : changeSavedUse(folder, acts, Date.now());
  const done = records.filter(({ result }) => result.outcome === 'done');
  const home = userStateFolder(env);
  if (home !== undefined && done.length > 0)
    orProblem(home, () => appendBudgetHistory(home, done), 'it is done, but ');
  return records;
}

function orProblem<T>(home: string, step: () => T, before = ''): T {
  try {
    return step();
  } catch (error) {
    const message = `${before}the history in ${home} cannot be used: check its rights and the disk`;
    throw new Problem('UNAVAILABLE', message, error);
  }
}
