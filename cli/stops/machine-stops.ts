// Manages this user's local stops, in the stop file and in the running processes that enforce them.

import {
  hasEffect,
  isSameTarget,
  parseActions,
  type StopAction,
  withLongestStops,
} from '../../core/stops/stop-action.ts';
import { type Admin, ROUTES, type StopResult } from '../../lib/admin/admin.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { FullDisk, isOutOfSpace } from '../../lib/state-file/full-disk.ts';
import { realPathOf } from '../../sidecar/state/known-folders.ts';
import { mergeStops } from '../../sidecar/steps/stops/stop-copies.ts';
import { replay, StopFile } from '../../sidecar/steps/stops/stop-file.ts';
import type { Terminal } from '../command/command.ts';
import { knownFolders, userStateFolder } from '../command/state-folder.ts';
import { postConfirmed } from '../confirm/confirmed-action.ts';
import { checkResponded, findMachine, type SidecarReply } from '../machine/machine.ts';
import type { LocalSidecar } from '../machine/registry.ts';
import { askForStops, listGuardedStops, measureReach } from './machine-reach.ts';

/** Only a control plane lists its stops with their reach. */
export type StopAdmin = Pick<Admin, 'stops' | 'stopHistory' | 'stop'> & Partial<Pick<Admin, 'stopReach'>>;

/**
 * Creates the admin client for local stops.
 *
 * @throws Problem if the user has no state folder.
 * @throws Problem (as a rejection) from any method. The message includes the fix.
 */
export function machineStops(terminal: Terminal, post = postConfirmed): StopAdmin {
  const folder = userStateFolder(terminal.env);
  if (folder === undefined)
    throw new Problem(
      'INVALID',
      'failed to locate the state folder: set HOME or XDG_STATE_HOME, or pass --control URL',
    );
  const file = new StopFile(folder);
  const fail = (error: NodeJS.ErrnoException): never => {
    if (error instanceof Problem) throw error;
    if (isOutOfSpace(error)) throw new FullDisk(file.path, error);
    throw new Problem(
      'UNAVAILABLE',
      `failed to access ${file.path} (${error.code}): check its permissions and the disk`,
      error,
    );
  };
  const history = (): Promise<StopAction[]> => readStopHistory(knownFolders(terminal.env)).catch(fail);
  const append = async (action: StopAction): Promise<void> => {
    const place = await file.append(action).catch(fail);
    await copyToOthers(action, terminal);
    if (place === 'disk') return;
    terminal.err(
      `warning: the disk that contains ${file.path} is full, so this ${action.kind} is stored only in memory and will be lost on reboot. Free some disk space; the next stop or resume will then save it\n`,
    );
  };
  const resume = async (action: StopAction): Promise<boolean> => {
    const replies = await askForStops(terminal.env);
    checkResponded(replies);
    const holders = findHolders(action, replies);
    const { answers, problems } = await post(holders, ROUTES.resume.toPath(action), terminal);
    const isLifted = holders.length > 0 ? answers.length > 0 : hasEffect(replay(await history()), action);
    if (isLifted) await append(action);
    if (problems.length > 0)
      throw new Problem(
        'UNAVAILABLE',
        `the stop remains active in processes where the resume was not confirmed: ${problems.join('; ')}`,
      );
    return isLifted;
  };
  return {
    stops: async () => listStops(await history(), findMachine(terminal.env).sidecars),
    stopHistory: history,
    stop: async (action) => {
      if (action.kind === 'resume') return { outcome: (await resume(action)) ? 'done' : 'unchanged' };
      await append(action);
      return confirmStop(action, terminal);
    },
  };
}

/**
 * Lists the stops that a call may meet: those that remain after `history`, and those that a running process still
 * enforces. Some may have expired. Never rejects.
 */
export async function listStops(
  history: readonly StopAction[],
  sidecars: readonly LocalSidecar[],
): Promise<StopAction[]> {
  return withLongestStops([
    ...replay(history),
    ...(await listGuardedStops(sidecars)).map(({ stop }) => stop),
  ]);
}

/** Asks the running processes to confirm a stop that has been saved. */
async function confirmStop(action: StopAction, terminal: Terminal): Promise<StopResult> {
  const replies = await askForStops(terminal.env);
  for (const { name } of findHolders(action, replies))
    terminal.err(
      `${name} already has this stop with a later expiry, which still applies unless you run flyball resume\n`,
    );
  const reach = await measureReach(action.target, replies);
  if (reach.missed.length > 0) return { outcome: 'done', reach };
  return { outcome: 'done', ...(reach.total === 0 && { unmatched: true }) };
}

/**
 * Returns the actions in the first folder, which is the user's, and those that only the other folders have.
 * @throws LostFile or an error from the file system (as a rejection) if the user's actions may be incomplete.
 */
export async function readStopHistory([home = '', ...others]: readonly string[]): Promise<StopAction[]> {
  const copies = others.map((folder) =>
    new StopFile(folder).inspect().then(
      ({ actions }) => actions,
      () => [],
    ),
  );
  return [...mergeStops((await Promise.all(copies)).flat(), await new StopFile(home).read())];
}

/** A folder that no process uses now may be backed up or moved before one starts, so it gets its copy here. */
async function copyToOthers(action: StopAction, terminal: Terminal): Promise<void> {
  const machine = findMachine(terminal.env);
  const idle = (machine.others ?? []).filter(
    (other) => !machine.sidecars.some(({ folder = '' }) => realPathOf(folder) === realPathOf(other)),
  );
  for (const file of idle.map((folder) => new StopFile(folder)))
    try {
      if (action.kind === 'stop' || hasEffect(replay(await file.read()), action)) await file.append(action);
    } catch {
      terminal.err(
        `warning: failed to copy this ${action.kind} to ${file.path}; a backup of that folder will lack it\n`,
      );
    }
}

/**
 * Finds the running processes in which this action would lift or shorten a stop. Those processes require the user's
 * confirmation.
 */
function findHolders(action: StopAction, replies: readonly SidecarReply[]): LocalSidecar[] {
  const isLoosened = ({ target, untilMs }: StopAction): boolean =>
    isSameTarget(target, action.target) && (action.kind === 'resume' || untilMs > action.untilMs + 1_000);
  return replies.filter(({ body = [] }) => parseActions(body).some(isLoosened)).map(({ sidecar }) => sidecar);
}
