// The hub's side of stops across clusters. Once a cluster is up to date, the hub writes the stop list that the cluster
// has confirmed to /flyball/v1/clusters/stops/NAME, where every replica of the hub can see it.

import { planHubActions } from '../../core/stops/hub-stops.ts';
import { type Reach, toReach } from '../../core/stops/reach.ts';
import { activeAt, hasEffect, isSameTarget, type StopAction } from '../../core/stops/stop-action.ts';
import { formatStopList, NO_STOPS, parseStopList, type StopList } from '../../core/stops/stop-list.ts';
import type { StopResult } from '../../lib/admin/admin.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { within } from '../../lib/runtime/wait.ts';
import type { ReplicaStops } from '../stops/replica-stops.ts';
import { KEY_PREFIX, type Reading, type Store } from '../store/store.ts';

const CONFIRMED_PREFIX = `${KEY_PREFIX}v1/clusters/stops/`;

/** How long a command waits for the clusters. It covers two of their polls, and ends before the command's timeout. */
const CONFIRM_MS = 3_000;

/** A cluster's copies of the hub's stops. `isSaved` is false while its etcd lacks one of them. */
export type StopReport = { readonly copies: readonly StopAction[]; readonly isSaved: boolean };

type Options = { readonly store: Store; readonly clock: Clock; readonly log: Pick<Log, 'warn' | 'debug'> };

export class HubStops {
  readonly #clusters: readonly string[];
  readonly #stops: ReplicaStops;
  readonly #options: Options;
  /** The history, which is read again only when the stops have a new revision. */
  #cached: { readonly revision: number; readonly history: readonly StopAction[] } | undefined;

  constructor(clusters: readonly string[], stops: ReplicaStops, options: Options) {
    this.#clusters = clusters;
    this.#stops = stops;
    this.#options = options;
  }

  /**
   * Applies a stop or resume for all clusters, and waits a few seconds for them to confirm it.
   *
   * @throws If the store operation fails.
   */
  async act(action: StopAction): Promise<Pick<StopResult, 'outcome' | 'unconfirmed'>> {
    const { store, clock } = this.#options;
    const before = await store.read(CONFIRMED_PREFIX);
    const outcome = await this.#stops.act({ ...action, hubRevision: Math.floor(clock.wallMs()) });
    if (outcome === 'full') return { outcome };
    // A full etcd cannot store confirmations either.
    if (this.#stops.isUnsaved(action)) return { outcome, unconfirmed: this.#clusters };
    // After a restore, a resume can lift a stop that only the clusters still have.
    const isEffective = this.#clusters.some((name) => hasEffect(confirmedBy(name, before).stops, action));
    return { outcome: isEffective ? 'done' : outcome, unconfirmed: await this.#awaitClusters() };
  }

  /**
   * Returns the actions that a cluster must apply. Its report never changes the stops of the hub or of another cluster.
   *
   * @throws If the stops cannot be read.
   */
  async sync(cluster: string, { copies, isSaved }: StopReport): Promise<StopAction[]> {
    const { clock, log } = this.#options;
    const { revision, stops } = await this.#stops.list();
    if (this.#cached?.revision !== revision) {
      this.#cached = { revision, history: await this.#stops.history() };
      for (const { target, hubRevision } of activeAt(stops, clock.wallMs()))
        if (hubRevision === undefined)
          log.warn('a stop from an earlier version applies in no cluster: issue it again, or resume it', {
            value: JSON.stringify(target),
          });
    }
    const actions = planHubActions({ stops, history: this.#cached.history }, copies, clock.wallMs());
    if (actions.length === 0 && isSaved)
      await this.#confirm(cluster, { revision, stops: copies.map(({ origin: _, ...stop }) => stop) }).catch(
        (error: unknown) =>
          log.debug("failed to save a cluster's confirmation of stops", { name: cluster, error }),
      );
    return actions;
  }

  /**
   * Resolves to a function that gives the clusters' confirmations of a stop. A stop of an earlier version is sent to no
   * cluster.
   *
   * @throws If the store operation fails.
   */
  async measure(): Promise<(stop: StopAction) => Reach> {
    const reading = await this.#options.store.read(CONFIRMED_PREFIX);
    const clusters = this.#clusters.map((name) => ({ name, copies: confirmedBy(name, reading).stops }));
    return ({ target, hubRevision }) => {
      if (hubRevision === undefined) return toReach('cluster', []);
      const isCopy = (copy: StopAction): boolean =>
        isSameTarget(copy.target, target) && (copy.hubRevision ?? 0) >= hubRevision;
      return toReach(
        'cluster',
        clusters.map(({ name, copies }) => ({
          name,
          cause: copies.some(isCopy) ? undefined : 'unresponsive',
        })),
      );
    };
  }

  async #confirm(cluster: string, list: StopList): Promise<void> {
    const { store } = this.#options;
    const [key, value] = [CONFIRMED_PREFIX + cluster, formatStopList(list)];
    if (formatStopList(confirmedBy(cluster, await store.read(key))) !== value)
      await store.write([], [{ kind: 'put', key, value }]);
  }

  /** Resolves to the clusters that have not confirmed the current stops in time. */
  async #awaitClusters(): Promise<readonly string[]> {
    const { store, clock } = this.#options;
    const { revision } = await this.#stops.list();
    const confirmed = Promise.withResolvers<void>();
    let awaited = this.#clusters;
    const stopWatching = store.watch(CONFIRMED_PREFIX, (reading) => {
      awaited = awaited.filter((name) => confirmedBy(name, reading).revision < revision);
      if (awaited.length === 0) confirmed.resolve();
    });
    await within(clock, CONFIRM_MS, confirmed.promise);
    stopWatching();
    return awaited;
  }
}

function confirmedBy(cluster: string, { entries }: Reading): StopList {
  return (
    parseStopList(entries.find(({ key }) => key === CONFIRMED_PREFIX + cluster)?.value ?? '') ?? NO_STOPS
  );
}
