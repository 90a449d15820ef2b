// A cluster's side of stops across clusters. It keeps copies of the hub's stops in its own stop list, so they reach
// sidecars, backups and the recovery after a restore like any other stop.

import { fromAuthor } from '../../core/page/sentences.ts';
import type { Reach } from '../../core/stops/reach.ts';
import { activeAt, hasEffect, type StopAction, toActionData } from '../../core/stops/stop-action.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import { type Clock, type ClockReading, readClock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep, within } from '../../lib/runtime/wait.ts';
import type { ReplicaStops } from '../stops/replica-stops.ts';
import { announceStop } from '../stops/stop-announcement.ts';
import type { ActionOutcome } from '../stops/stop-register.ts';
import type { HubLink } from './hub-link.ts';

const POLL_MS = 1_000;

/** How long a new stop waits for the sidecars before it is reported as pending. The next poll reports it again. */
const SIDECARS_MS = 500;

/** See `StopAcknowledgements`. */
type Acknowledgements = {
  confirm(action: StopAction, started: ClockReading): Promise<Reach>;
  measure(): (stop: StopAction) => Reach;
};

type Replica = { readonly stops: ReplicaStops; readonly stopAcknowledgements: Acknowledgements };

type Options = AdminListener & { readonly clock: Clock; readonly log: Log };

/** Polls the hub, and applies its stops and resumes. Returns a function that ends the polling. */
export function followHubStops(link: HubLink, replica: Replica, options: Options): () => void {
  const { stops, stopAcknowledgements } = replica;
  const findPending = createPendingFinder(stopAcknowledgements);
  const { clock, log } = options;
  const ended = new AbortController();
  /** Resolves to true if the hub had actions for this cluster. */
  const sync = async (): Promise<boolean> => {
    const copies = (await stops.stops()).filter(({ origin }) => origin === 'hub');
    if (ended.signal.aborted) return false;
    const pending = findPending(activeAt(copies, clock.wallMs()));
    const isSaved = !copies.some((copy) => stops.isUnsaved(copy));
    const actions = await link.syncStops({ copies, pending, isSaved });
    const confirmations: Promise<unknown>[] = [];
    for (const { rights: _, ...given } of activeAt(actions, clock.wallMs())) {
      // The author names the hub, so that denials and events show where the stop comes from.
      const action: StopAction = { ...given, origin: 'hub', by: `${fromAuthor(given.by).who} at the hub` };
      const started = readClock(clock);
      if ((await stops.act(action)) !== 'done') continue;
      announceStop(action, log, options);
      if (action.kind === 'stop') confirmations.push(stopAcknowledgements.confirm(action, started));
    }
    if (confirmations.length > 0) await within(clock, SIDECARS_MS, Promise.all(confirmations));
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
 * Returns a function that selects the copies which a pod or sidecar has not confirmed. A copy that all have confirmed is
 * not measured again, because that visits every pod, and a stop can last for months.
 */
function createPendingFinder(
  acknowledgements: Acknowledgements,
): (copies: readonly StopAction[]) => StopAction[] {
  const keyOf = (copy: StopAction): string => JSON.stringify(toActionData(copy));
  let confirmed = new Set<string>();
  return (copies) => {
    const unknown = copies.filter((copy) => !confirmed.has(keyOf(copy)));
    if (unknown.length === 0) return [];
    const reachOf = acknowledgements.measure();
    const pending = unknown.filter((copy) => reachOf(copy).missed.length > 0);
    confirmed = new Set(copies.filter((copy) => !pending.includes(copy)).map(keyOf));
    return pending;
  };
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
