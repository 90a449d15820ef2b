// The routes of the health port for `flyball stop`, `resume` and `stops`.

import { parseAct, type StopAct, toActData } from '../../core/stop/stop-act.ts';
import type { PrivateRoutes } from '../../runtime/health-server.ts';
import type { Log } from '../../runtime/log.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { ActOutcome, StopRegister } from './stop-register.ts';

/** `POST /v1/stop?act=JSON` answers `{outcome}`: an `ActOutcome`, or `invalid`. The views are lists of acts. */
export function stopRoutes(register: StopRegister, log: Log): PrivateRoutes {
  return {
    views: {
      '/v1/stops': async () => (await register.stops()).map(toActData),
      '/v1/stops/history': async () => (await register.history()).map(toActData),
    },
    actions: {
      '/v1/stop': async (query) => {
        const act = parseAct(parseJsonMap(query.get('act') ?? ''));
        return { outcome: act === undefined ? 'invalid' : await actAndLog(register, act, log) };
      },
    },
  };
}

/** Applies and logs a user's stop or resume. Rejects with the Problems of the store. */
export async function actAndLog(register: StopRegister, act: StopAct, log: Log): Promise<ActOutcome> {
  const outcome = await register.act(act);
  if (outcome === 'done')
    log.warn('stops have changed', { command: act.kind, name: act.by, value: JSON.stringify(act.target) });
  return outcome;
}
