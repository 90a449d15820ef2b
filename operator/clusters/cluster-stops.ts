// A cluster's side of stops across clusters. It keeps copies of the hub's stops in its own stop list, so they reach
// sidecars, backups and the recovery after a restore like any other stop.

import { fromAuthor } from '../../core/page/sentences.ts';
import { activeAt, hasEffect, type StopAction } from '../../core/stops/stop-action.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { ReplicaStops } from '../stops/replica-stops.ts';
import { announceStop } from '../stops/stop-announcement.ts';
import type { ActionOutcome } from '../stops/stop-register.ts';
import type { HubLink } from './hub-link.ts';

const POLL_MS = 1_000;

type Options = AdminListener & { readonly clock: Clock; readonly log: Log };

/** Polls the hub, and applies its stops and resumes. Returns a function that ends the polling. */
export function followHubStops(link: HubLink, stops: ReplicaStops, options: Options): () => void {
  const { clock, log } = options;
  const ended = new AbortController();
  /** Resolves to true if the hub had actions for this cluster. */
  const sync = async (): Promise<boolean> => {
    const copies = (await stops.stops()).filter(({ origin }) => origin === 'hub');
    if (ended.signal.aborted) return false;
    const actions = await link.syncStops({ copies, isSaved: !copies.some((copy) => stops.isUnsaved(copy)) });
    for (const { rights: _, ...given } of activeAt(actions, clock.wallMs())) {
      // The author names the hub, so that denials and events show where the stop comes from.
      const action: StopAction = { ...given, origin: 'hub', by: `${fromAuthor(given.by).who} at the hub` };
      if ((await stops.act(action)) === 'done') announceStop(action, log, options);
    }
    return actions.length > 0;
  };
  const poll = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      try {
        // The second request confirms the change, which a command at the hub is waiting for.
        if (await sync()) await sync();
      } catch (error) {
        // The replica already logs that etcd is unavailable.
        log.debug("failed to save the hub's stops", { error });
      }
      await sleep(clock, POLL_MS, { signal: ended.signal, ref: false });
    }
  };
  void poll();
  return () => ended.abort();
}

/**
 * Applies a user's stop or resume in a cluster. It can lift a stop from the hub only if the cluster has left that hub.
 *
 * @throws As `ReplicaStops.act` does.
 */
export async function actInCluster(
  stops: ReplicaStops,
  action: StopAction,
  hasHub: boolean,
): Promise<ActionOutcome> {
  const outcome = await stops.act(action);
  const onCopy: StopAction = { ...action, origin: 'hub' };
  if (hasHub || outcome !== 'unchanged' || !hasEffect(await stops.stops(), onCopy)) return outcome;
  return stops.act(onCopy);
}
