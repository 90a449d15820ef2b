// Where `flyball stop`, `resume` and `stops` find the stops: in the state folder of this user, or at a control plane.

import { mapOf } from '../../core/policy/finding.ts';
import { hasEffect, parseActs, type StopAct, toActData } from '../../core/stop/stop-act.ts';
import { type ActOutcome, MAX_STOPS } from '../../operator/stops/stop-register.ts';
import { Problem } from '../../runtime/problem.ts';
import { replay, StopFile } from '../../sidecar/stops/stop-file.ts';
import { type Asked, ask, askToDo } from '../ask.ts';
import { userStateFolder } from '../state-folder.ts';

/** Every method rejects with a Problem that says what to do. */
export interface StopKeeper {
  /** For people: where its stops hold. */
  readonly reach: string;
  /** And where they are kept. */
  readonly place: string;
  /** Those that the last act left; some may have ended since. */
  stops(): Promise<readonly StopAct[]>;
  /** Every act, the oldest first. */
  history(): Promise<readonly StopAct[]>;
  /** False where a resume found nothing to lift. */
  act(act: StopAct): Promise<boolean>;
}

/** The stops of this user on this machine. Throws a Problem where the user has no state folder. */
export function machineKeeper(env: NodeJS.ProcessEnv): StopKeeper {
  const folder = userStateFolder(env);
  if (folder === undefined)
    throw new Problem(
      'INVALID',
      'there is no state folder: set HOME or XDG_STATE_HOME, or give --control URL',
    );
  const file = new StopFile(folder);
  const fail = (error: NodeJS.ErrnoException): never => {
    throw new Problem(
      'UNAVAILABLE',
      `cannot use ${file.path} (${error.code}): check its rights and the disk`,
      error,
    );
  };
  const history = (): Promise<StopAct[]> => file.read().catch(fail);
  const stops = async (): Promise<StopAct[]> => replay(await history());
  return {
    reach: 'for every flyball run, serve and mcp of this user on this machine',
    place: 'on this machine (for a control plane give --control URL)',
    stops,
    history,
    act: async (act) => {
      if (!hasEffect(await stops(), act)) return false;
      await file.append(act).catch(fail);
      return true;
    },
  };
}

/** The stops of a control plane, by the health address of one of its replicas. */
export function controlKeeper(control: URL): StopKeeper {
  const list = async (path: string): Promise<StopAct[]> =>
    parseActs(bodyOf(await ask(control, path), control));
  return {
    reach: 'for every sidecar of the control plane',
    place: 'at the control plane',
    stops: () => list('/v1/stops'),
    history: () => list('/v1/stops/history'),
    act: async (act) => {
      const query = new URLSearchParams({ act: JSON.stringify(toActData(act)) });
      const { outcome } = mapOf(bodyOf(await askToDo(control, `/v1/stop?${query}`), control));
      if (outcome === ('full' satisfies ActOutcome))
        throw new Problem('EXHAUSTED', `${MAX_STOPS} stops are active: resume some, or name many by a glob`);
      if (outcome !== 'done' && outcome !== 'unchanged')
        throw new Problem(
          'UNAVAILABLE',
          'the replica did not understand this: use the flyball of its version',
        );
      return outcome === 'done';
    },
  };
}

/** Why a health port answers with this status. */
const CAUSES: Readonly<Record<number, string>> = {
  403: 'answers only programs on its machine: run this there, with 127.0.0.1 in the URL',
  404: 'knows no stops: give the --health address of a control replica, or upgrade it',
  500: 'cannot read or write the stops: does etcd answer? Try again',
};

const SILENT = 'gives no answer: do the replica and its etcd run, and is this the address of its --health?';

function bodyOf(asked: Asked, { origin }: URL): unknown {
  if (asked.kind === 'answered') return asked.body;
  const cause = asked.kind === 'refused' ? CAUSES[asked.status] : undefined;
  throw new Problem('UNAVAILABLE', `${origin} ${cause ?? SILENT}`);
}
