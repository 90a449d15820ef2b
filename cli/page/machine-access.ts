// Access control and actions of `flyball page`. It has no confirmation code of its own, because an agent could start
// `flyball page` too, and read that code. It passes a run's code on to that run, as `flyball approve` does.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { valuesOfBucket } from '../../core/budgets/budget-search.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Accounts } from '../../lib/runtime/sockets/local-peer.ts';
import { checkOwner, WRONG_CODE } from '../../sidecar/identity/loopback-access.ts';
import { CodeRequired, type PageAccess, type Viewer } from '../../web/server/access.ts';
import { CodeSessions } from '../../web/server/code-sessions.ts';
import type { PageActions } from '../../web/server/page-source.ts';
import { listApprovals, machineApprovals } from '../approvals/machine-approvals.ts';
import { machineBudgets } from '../budgets/machine-budgets.ts';
import { isRunOf } from '../budgets/select-budgets.ts';
import type { Terminal } from '../command/command.ts';
import { systemUser } from '../command/system-user.ts';
import {
  type ConfirmedPost,
  checkCode,
  postWithCode,
  toConfirmedResults,
} from '../confirm/confirmed-action.ts';
import { findMachine } from '../machine/machine.ts';
import { isRunOfAgent, type LocalSidecar } from '../machine/registry.ts';
import { runOf } from '../machine/run-budgets.ts';
import { machineStops } from '../stops/machine-stops.ts';

const READ_ONLY =
  'No running process has a confirmation code: use flyball stop, resume or budget in a terminal.';

type Codes = ReadonlyMap<string, string>;

/** The owner and `accounts` may read. An action needs the code of a running process. `state` is the value of --state. */
export function createMachineAccess(
  terminal: Terminal,
  state: string | undefined,
  accounts?: Accounts,
): PageAccess {
  const sessions = new CodeSessions();
  const running = () => findMachine(terminal.env, state).sidecars;
  const toViewer = (): Viewer => ({
    name: systemUser(),
    reads: 'all',
    acts: running().length > 0 ? 'all' : new Set(),
  });
  return {
    proof: 'code',
    viewer: async (request) => (await checkOwner(request, accounts)) ?? toViewer(),
    actor: async (request) => {
      const denial = await checkOwner(request, accounts);
      if (denial !== undefined) return denial;
      if (running().length === 0) return { status: 403, detail: READ_ONLY };
      return { ...toViewer(), actions: createActions(terminal, state, sessions.codesOf(request)) };
    },
    enterCode: async (request, code, process) => {
      const denial = await checkOwner(request, accounts);
      if (denial !== undefined) return denial;
      const sidecar = running().find((each) => idOf(each) === process);
      if (sidecar === undefined)
        return { status: 403, detail: 'That process has ended: cancel, and try again.' };
      const result = await checkCode(sidecar, code);
      if (result === 'unavailable') return { status: 503, detail: describeUnavailable(sidecar) };
      return result === 'accepted' ? sessions.add(request, process, code) : WRONG_CODE;
    },
  };
}

/** Includes the port, so that a forged entry in the registry cannot redirect a remembered code. */
function idOf({ pid, origin }: LocalSidecar): string {
  return `${pid}-${origin.port}`;
}

function describeUnavailable({ name }: LocalSidecar): string {
  return `${name} is not responding, or was started without a terminal and has no confirmation code.`;
}

function createActions(terminal: Terminal, state: string | undefined, codes: Codes): PageActions {
  const post: ConfirmedPost = async (sidecars, path, _, needed = sidecars.length) => {
    // Check every code first, so that a stop is not lifted in only some of the processes.
    const confirmed = await selectConfirmed(sidecars, needed, codes);
    const [unavailable] = new Set(sidecars).difference(new Set(confirmed));
    if (unavailable !== undefined && confirmed.length < needed)
      throw new Problem('UNAVAILABLE', describeUnavailable(unavailable));
    const sent = confirmed.map(
      async (each) => [each, await postWithCode(each, path, codes.get(idOf(each)))] as const,
    );
    return toConfirmedResults(new Map(await Promise.all(sent)));
  };
  // Commands change some files without a code, because only the user can write them. But an agent that cannot
  // write files may still reach this port.
  const authenticate = async (isPreferred: (sidecar: LocalSidecar) => boolean): Promise<void> => {
    if (codes.size > 0) return;
    const { sidecars } = findMachine(terminal.env, state);
    const sorted = sidecars.toSorted((a, b) => Number(isPreferred(b)) - Number(isPreferred(a)));
    if ((await selectConfirmed(sorted, 1, codes)).length === 0) throw new Problem('FORBIDDEN', READ_ONLY);
  };
  const budgets = machineBudgets(terminal, { state }, post);
  return {
    stop: async (action) => {
      await authenticate((each) => isRunOfAgent(each, action.target.agent));
      return machineStops(terminal, post).stop(action);
    },
    answer: async (verdict) => {
      const requests = await listApprovals(findMachine(terminal.env, state));
      const owner = requests.find(({ approval }) => approval.id === verdict.id)?.sidecar;
      await authenticate(({ pid }) => pid === owner?.pid);
      // The command would print the call's arguments.
      return machineApprovals({ ...terminal, err: () => undefined }, post).answer(verdict);
    },
    findBudgets: budgets.findBudgets,
    changeBudget: async (action) => {
      await authenticate((each) => spendsFrom(each, action.bucket));
      // An undo comes without the search that tells `budgets` which processes enforce the budget.
      const { name, project = '' } = partsOfRule(action.bucket.ruleId);
      await budgets.findBudgets({ limit: name, key: valuesOfBucket(action.bucket), project });
      return budgets.changeBudget(action);
    },
  };
}

function spendsFrom(sidecar: LocalSidecar, bucket: BucketName): boolean {
  return runOf(bucket)?.pid === sidecar.pid || isRunOf(sidecar, bucket);
}

/**
 * Returns up to `needed` of the processes that accept the session's code for them, or that need none.
 *
 * @throws CodeRequired for the first process whose code is missing. That process then shows its code.
 */
async function selectConfirmed(
  sidecars: readonly LocalSidecar[],
  needed: number,
  codes: Codes,
): Promise<LocalSidecar[]> {
  const confirmed: LocalSidecar[] = [];
  const isKnown = (sidecar: LocalSidecar): number => Number(codes.has(idOf(sidecar)));
  for (const sidecar of sidecars.toSorted((a, b) => isKnown(b) - isKnown(a))) {
    if (confirmed.length === needed) break;
    const result = await checkCode(sidecar, codes.get(idOf(sidecar)));
    if (result === 'rejected')
      throw new CodeRequired(
        `Enter the confirmation code of ${sidecar.name}. It is shown in that terminal, unless you chose your own.`,
        idOf(sidecar),
      );
    if (result === 'accepted') confirmed.push(sidecar);
  }
  return confirmed;
}
