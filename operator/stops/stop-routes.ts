// The routes of the health port for `flyball stop`, `resume` and `stops`.

import { parseAct, type StopAct, toActData } from '../../core/stop/stop-act.ts';
import type { PrivateRoutes } from '../../runtime/health-server.ts';
import type { Log } from '../../runtime/log.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { ReplicaStops } from './replica-stops.ts';
import type { ActOutcome } from './stop-register.ts';

/**
 * `POST /v1/stop?act=JSON` answers `{outcome}`: an `ActOutcome`, or `invalid`. It adds `unsaved: true` for a stop that
 * etcd had no room for. The views are lists of acts.
 */
export function stopRoutes(register: ReplicaStops, log: Log): PrivateRoutes {
  return {
    views: {
      '/v1/stops': async () => (await register.stops()).map(toActData),
      '/v1/stops/history': async () => (await register.history()).map(toActData),
    },
    actions: {
      '/v1/stop': async (query) => {
        const act = parseAct(parseJsonMap(query.get('act') ?? ''));
        if (act === undefined) return { outcome: 'invalid' };
        const outcome = await actAndLog(register, act, log);
        return register.isUnsaved(act) ? { outcome, unsaved: true } : { outcome };
      },
    },
  };
}

/** Applies and logs a user's stop or resume. Rejects with the Problems of the store. */
export async function actAndLog(register: ReplicaStops, act: StopAct, log: Log): Promise<ActOutcome> {
  const outcome = await register.act(act);
  if (outcome === 'done')
    log.warn('stops have changed', { command: act.kind, name: act.by, value: JSON.stringify(act.target) });
  return outcome;
}
