// Access to the current user's budgets on this machine. If a running process enforces a budget, changes go through that
// process and require its confirmation code. All other budgets are changed directly in their state folder.

import type { BudgetAction, BudgetRecord } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { type BudgetSearch, type FoundBudgets, findBudgets } from '../../core/budgets/budget-search.ts';
import { attempt } from '../../core/common/attempt.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { type Admin, ROUTES } from '../../lib/admin/admin.ts';
import { getRawView } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { realPathOf } from '../../sidecar/state/known-folders.ts';
import { appendBudgetHistory, readBudgetHistory } from '../../sidecar/state/usage/budget-history.ts';
import { changeSavedUsage } from '../../sidecar/state/usage/usage-list.ts';
import type { Terminal } from '../command/command.ts';
import { knownFolders, userStateFolder } from '../command/state-folder.ts';
import { type ConfirmedPost, postConfirmed } from '../confirm/confirmed-action.ts';
import { askAll, checkResponded, findMachine, savesIn } from '../machine/machine.ts';
import type { LocalSidecar } from '../machine/registry.ts';
import { runOf } from '../machine/run-budgets.ts';
import { readSavedBudgets } from '../machine/saved-budgets.ts';
import { type BudgetHolder, hasLimit, isRunOf, prefer, selectBudgets } from './select-budgets.ts';

/** Disambiguates budgets that have the same name, by state folder or by process id. */
export type MachineFilter = { readonly state?: string | undefined; readonly pid?: string | undefined };

/** The budget methods of `Admin`. A local search also reports where the budgets were found. */
export type BudgetAdmin = Pick<Admin, 'budgetHistory' | 'changeBudget' | 'refund'> & {
  findBudgets(search: BudgetSearch): Promise<FoundBudgets & { readonly place?: string }>;
};

/** The context of a budget command: the calling user, the budget API and the terminal. */
export type BudgetActor = {
  readonly by: string;
  readonly admin: BudgetAdmin;
  readonly terminal: Terminal;
  /** The value of -n. */
  readonly namespace?: string | undefined;
  /** Builds the full command line for these arguments. */
  toCommand(words: string): string;
};

/**
 * Creates the admin client for local budgets. A budget is changed where the last search found it.
 *
 * @throws Problem (as a rejection) from any method. The message includes the fix.
 */
export function machineBudgets(
  terminal: Terminal,
  { state, pid }: MachineFilter,
  post = postConfirmed,
): BudgetAdmin {
  const folder = state ?? userStateFolder(terminal.env) ?? '';
  let sharing: readonly BudgetHolder[] = [];
  return {
    findBudgets: async (search) => {
      const all = await askForBudgets(terminal, search, state);
      const asked = all.filter(({ sidecar }) => pid === undefined || String(sidecar.pid) === pid);
      const holders = pid === undefined ? withSaved(asked, search, folder) : asked;
      const found = await selectBudgets(
        holders.map((each) => inProject(each, search)),
        search.limit,
        folder,
      );
      sharing = all.filter(({ place }) => place === found.place);
      // A suspended run does not matter if a responding process shares the budget with it.
      const isServed = found.buckets.some((each) => !runOf(each) && enforcing(sharing, each).length > 0);
      const isShared = isServed && found.place === placeOf(folder);
      checkResponded(asked.filter(({ sidecar }) => !(isShared && savesIn(sidecar, folder))));
      if (pid === undefined || hasLimit(found, search.limit)) return found;
      throw notAtPid(pid, asked.length > 0);
    },
    changeBudget: async (action) =>
      (await actOnFolder(folder, [action], terminal, { holders: sharing, post }))[0]?.result ?? {
        outcome: 'pending',
      },
    refund: () =>
      Promise.reject(
        new Problem('INVALID', 'only a control plane has write-offs to refund: pass --control URL'),
      ),
    budgetHistory: async () => readHistories(state === undefined ? knownFolders(terminal.env) : [state]),
  };
}

function notAtPid(pid: string, isRunning: boolean): Problem {
  const problem = isRunning
    ? 'has this budget: omit --pid'
    : 'is running: start a new run with a higher limit, or omit --pid to change a saved budget instead';
  return new Problem('INVALID', `no flyball run or serve with pid ${pid} ${problem}`);
}

function placeOf(folder: string): string {
  return `in ${realPathOf(folder)}`;
}

function inProject(holder: BudgetHolder, { project }: BudgetSearch): BudgetHolder {
  const isOwn = (ruleId: string): boolean =>
    project === undefined || project === (partsOfRule(ruleId).project ?? '');
  return {
    ...holder,
    rules: holder.rules.filter(isOwn),
    buckets: holder.buckets.filter(({ ruleId }) => isOwn(ruleId)),
  };
}

async function askForBudgets({ env }: Terminal, search: BudgetSearch, state?: string) {
  const { toPath, parseBody } = ROUTES.findBudgets;
  const replies = await askAll(findMachine(env, state), toPath(search), getRawView);
  return replies.map((reply) => {
    const [{ folder, rules, buckets }, { pid, name }] = [parseBody(reply.body, search), reply.sidecar];
    // A run with a generated name spends from no other key, including the saved keys of runs with --pod.
    const named = new Set(buckets.filter((each) => runOf(each)?.pid === pid).map(({ ruleId }) => ruleId));
    const own = buckets.filter((each) => runOf(each)?.pid === (named.has(each.ruleId) ? pid : undefined));
    return { ...reply, rules, buckets: own, place: folder ? placeOf(folder) : `at ${name}` };
  });
}

/** Adds the budgets in `folder` that no process enforces. */
function withSaved(running: BudgetHolder[], search: BudgetSearch, folder: string): BudgetHolder[] {
  if (folder === '') throw new Problem('INVALID', 'neither HOME nor XDG_STATE_HOME is set: pass --state DIR');
  const place = placeOf(folder);
  const here = running.filter((each) => each.place === place);
  // The folder may be unusable, which does not matter if a process answers for it.
  const read = () => readSavedBudgets(folder);
  const isOptional = here.length > 0 || running.some((each) => hasLimit(each, search.limit));
  const saved = isOptional ? (attempt(read) ?? []) : read();
  // A limit may have several ids, because editing its unit or period leaves records behind under the old id.
  const ids = saved.toSorted((a, b) => a.wallMs - b.wallMs).map(({ ruleId }) => ruleId);
  const limitOf = (id: string): string => `${partsOfRule(id).project} ${partsOfRule(id).name}`;
  const newest = new Map(ids.map((id) => [limitOf(id), id]));
  for (const id of here.flatMap(({ rules }) => rules)) newest.delete(limitOf(id));
  return [...running, { ...findBudgets([...newest.values()], () => saved, search), place }];
}

/** Lists the agent's own run first, because another run may have been started with another amount. */
function enforcing(sharing: readonly BudgetHolder[], bucket: BucketName): LocalSidecar[] {
  const all = sharing.flatMap(({ rules, sidecar = [] }) => (rules.includes(bucket.ruleId) ? sidecar : []));
  const owners = prefer(all, ({ pid }) => runOf(bucket)?.pid === pid);
  return owners.sort((a, b) => Number(isRunOf(b, bucket)) - Number(isRunOf(a, bucket)));
}

/**
 * Sends each action to the `holders` that enforce its budget, by default the processes that save in `folder`. The
 * confirmation code of any of them is enough, and the user is prompted only once. Other budgets are changed on disk.
 *
 * @throws Problem on failure.
 */
export async function actOnFolder(
  folder: string,
  actions: readonly BudgetAction[],
  terminal: Terminal,
  { holders, post = postConfirmed }: { holders?: readonly BudgetHolder[]; post?: ConfirmedPost } = {},
): Promise<BudgetRecord[]> {
  const all = holders ? [] : await askForBudgets(terminal, { limit: '', key: {} }, folder);
  checkResponded(all);
  const sharing = holders ?? all.filter(({ place }) => place === placeOf(folder));
  const records: BudgetRecord[] = [];
  const typed: string[] = [];
  const unenforced = actions.filter(({ bucket }) => enforcing(sharing, bucket).length === 0);
  for (const action of new Set(actions).difference(new Set(unenforced))) {
    const untried = typed.slice(-1);
    const readLine = async (question: string): Promise<string> => {
      const line = untried.pop() ?? (await terminal.readLine(question));
      typed.push(line);
      return line;
    };
    const { toPath, parseBody } = ROUTES.changeBudget;
    const sidecars = enforcing(sharing, action.bucket);
    const { answers, problems } = await post(sidecars, toPath(action), { ...terminal, readLine }, 1);
    if (answers.length === 0)
      throw new Problem('UNAVAILABLE', `failed to confirm the change: ${problems.join('; ')}`);
    records.push({ act: action, result: parseBody(answers[0], action) });
  }
  return [...records, ...actInFile(folder, unenforced)];
}

function actInFile(folder: string, actions: readonly BudgetAction[]): BudgetRecord[] {
  const records = actions.length === 0 ? [] : changeSavedUsage(folder, actions, Date.now());
  const done = records.filter(({ result }) => result.outcome === 'done');
  if (done.length > 0)
    wrapErrors(folder, () => appendBudgetHistory(folder, done), 'applied the change, but ');
  return records;
}

/**
 * Returns the changes in these folders, oldest first. A change that several folders have is listed once.
 * @throws Problem if a history cannot be read.
 */
export function readHistories(folders: readonly string[]): BudgetRecord[] {
  const records = folders.flatMap((folder) => wrapErrors(folder, () => readBudgetHistory(folder)));
  return [...new Map(records.map((record) => [record.act.id, record])).values()].sort(
    (a, b) => a.act.atMs - b.act.atMs,
  );
}

function wrapErrors<T>(folder: string, step: () => T, before = ''): T {
  try {
    return step();
  } catch (error) {
    const message = `${before}failed to access the budget history in ${folder}: check its permissions and the disk`;
    throw new Problem('UNAVAILABLE', message, error);
  }
}
