// The stores of stops for `stop`, `resume` and `stops`: the user's state folder, or a control plane.

import { replicaBody } from '../../admin/client.ts';
import { getView, postAction } from '../../admin/view-client.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { hasEffect, isSameTarget, parseActs, type StopAct, toActData } from '../../core/stop/stop-act.ts';
import { type ActOutcome, MAX_STOPS } from '../../operator/stops/stop-register.ts';
import { Problem } from '../../runtime/problem.ts';
import { FullDisk, isOutOfSpace } from '../../sidecar/state-file/full-disk.ts';
import { replay, StopFile } from '../../sidecar/stops/stop-file.ts';
import type { Terminal } from '../command/command.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { postConfirmed } from '../confirm/confirmed-action.ts';
import { checkAnswered, findLocalSidecars, type LocalSidecar } from '../confirm/local-sidecars.ts';

/** Every method rejects with a Problem that says what to do. */
export interface StopStore {
  /** Where its stops apply, for messages. */
  readonly reach: string;
  /** Where its stops are stored, for messages. */
  readonly place: string;
  /** The stops that have not been lifted. Some may have expired. */
  stops(): Promise<readonly StopAct[]>;
  /** Every stop and resume, the oldest first. */
  history(): Promise<readonly StopAct[]>;
  /** Applies a stop or a resume. Resolves to false if a resume found nothing to lift. */
  act(act: StopAct): Promise<boolean>;
}

/** The stops of this user on this machine. Throws a Problem if the user has no state folder. */
export function machineStops(terminal: Terminal): StopStore {
  const folder = userStateFolder(terminal.env);
  if (folder === undefined)
    throw new Problem(
      'INVALID',
      'there is no state folder: set HOME or XDG_STATE_HOME, or give --control URL',
    );
  const file = new StopFile(folder);
  const fail = (error: NodeJS.ErrnoException): never => {
    if (isOutOfSpace(error)) throw new FullDisk(file.path, error);
    throw new Problem(
      'UNAVAILABLE',
      `cannot use ${file.path} (${error.code}): check its rights and the disk`,
      error,
    );
  };
  const history = (): Promise<StopAct[]> => file.read().catch(fail);
  const append = async (act: StopAct): Promise<void> => {
    if ((await file.append(act).catch(fail)) === 'disk') return;
    terminal.err(
      `warning: the disk of ${file.path} is full, so this ${act.kind} is only in memory, and ends with the machine's next start. Make room: the next stop or resume then saves it\n`,
    );
  };
  const stops = async (): Promise<StopAct[]> => replay(await history());
  return {
    reach: 'for every flyball run, serve and mcp of this user on this machine',
    place: 'on this machine (for a control plane give --control URL)',
    stops,
    history,
    act: async (act) => {
      if (act.kind === 'stop') {
        await append(act);
        for (const { name } of await findHolders(act, terminal))
          terminal.err(`${name} keeps the later end that it has, until flyball resume\n`);
        return true;
      }
      const holders = await findHolders(act, terminal);
      const { answers, problems } = await postConfirmed(holders, `/v1/resume?${toQuery(act)}`, terminal);
      const isLifted = holders.length > 0 ? answers.length > 0 : hasEffect(await stops(), act);
      if (isLifted) await append(act);
      if (problems.length > 0)
        throw new Problem('UNAVAILABLE', `the stop stays where it was not confirmed: ${problems.join('; ')}`);
      return isLifted;
    },
  };
}

/**
 * The running processes with a stop that this act would lift or shorten. They require the user's confirmation for that.
 */
async function findHolders(act: StopAct, { env }: Terminal): Promise<LocalSidecar[]> {
  const isLoosened = ({ target, untilMs }: StopAct): boolean =>
    isSameTarget(target, act.target) && (act.kind === 'resume' || untilMs > act.untilMs + 1_000);
  const found = findLocalSidecars(env).map(async (sidecar) => {
    const fetched = await getView(sidecar.origin, '/v1/stops');
    if (act.kind === 'resume') checkAnswered(sidecar, fetched);
    return fetched.kind === 'answered' && parseActs(fetched.body).some(isLoosened) ? [sidecar] : [];
  });
  return (await Promise.all(found)).flat();
}

function toQuery(act: StopAct): URLSearchParams {
  return new URLSearchParams({ act: JSON.stringify(toActData(act)) });
}

/** The stops of a control plane, by the health address of one of its replicas. */
export function controlStops(control: URL, { err }: Pick<Terminal, 'err'>): StopStore {
  const list = async (path: string): Promise<StopAct[]> =>
    parseActs(replicaBody(await getView(control, path), control, 'stops'));
  return {
    reach: 'for every sidecar of the control plane',
    place: 'at the control plane',
    stops: () => list('/v1/stops'),
    history: () => list('/v1/stops/history'),
    act: async (act) => {
      const { outcome, unsaved } = mapOf(
        replicaBody(await postAction(control, `/v1/stop?${toQuery(act)}`), control, 'stops'),
      );
      if (outcome === ('full' satisfies ActOutcome))
        throw new Problem('EXHAUSTED', `${MAX_STOPS} stops are active: resume some, or name many by a glob`);
      if (outcome !== 'done' && outcome !== 'unchanged')
        throw new Problem(
          'UNAVAILABLE',
          'the replica did not understand this: use the flyball of its version',
        );
      if (unsaved === true)
        err(
          'warning: etcd is full, so only this replica has the stop, and sends it to all sidecars. Until there is room, keep it running and make further stops there\n',
        );
      return outcome === 'done';
    },
  };
}
