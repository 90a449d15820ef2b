// The hub's side of stops across clusters. Once a cluster is up to date, the hub writes the stop list that the cluster
// has confirmed to /flyball/v1/clusters/stops/NAME, where every replica of the hub can see it.

import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { type HubCopies, parseCopies, planHubActions, toCopiesData } from '../../core/stops/hub-stops.ts';
import { type Reach, toReach } from '../../core/stops/reach.ts';
import { activeAt, hasEffect, isSameTarget, type StopAction } from '../../core/stops/stop-action.ts';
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
export type StopReport = HubCopies & { readonly isSaved: boolean };

/** The copies that a cluster had when it was up to date with this revision of the hub's stops. */
type Confirmation = HubCopies & { readonly revision: number };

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
    const isEffective = this.#clusters.some((name) => hasEffect(confirmedBy(name, before).copies, action));
    return { outcome: isEffective ? 'done' : outcome, unconfirmed: await this.#awaitClusters(action) };
  }

  /**
   * Returns the actions that a cluster must apply. Its report never changes the stops of the hub or of another cluster.
   *
   * @throws If the stops cannot be read.
   */
  async sync(cluster: string, { copies, pending, isSaved }: StopReport): Promise<StopAction[]> {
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
      await this.#confirm(cluster, {
        revision,
        pending,
        copies: copies.map(({ origin: _, ...stop }) => stop),
      }).catch((error: unknown) =>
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
    const clusters = this.#clusters.map((name) => ({ name, ...confirmedBy(name, reading) }));
    return ({ target, hubRevision }) => {
      if (hubRevision === undefined) return toReach('cluster', []);
      const isCopy = (copy: StopAction): boolean =>
        isSameTarget(copy.target, target) && (copy.hubRevision ?? 0) >= hubRevision;
      return toReach(
        'cluster',
        clusters.map(({ name, copies, pending }) => ({
          name,
          cause: copies.some(isCopy) && !pending.some(isCopy) ? undefined : 'unresponsive',
        })),
      );
    };
  }

  async #confirm(cluster: string, confirmation: Confirmation): Promise<void> {
    const { store } = this.#options;
    const [key, value] = [CONFIRMED_PREFIX + cluster, formatConfirmation(confirmation)];
    if (formatConfirmation(confirmedBy(cluster, await store.read(key))) !== value)
      await store.write([], [{ kind: 'put', key, value }]);
  }

  /** Resolves to the clusters that have not confirmed the current stops in time, or whose pods have not confirmed this one. */
  async #awaitClusters({ target }: StopAction): Promise<readonly string[]> {
    const { store, clock } = this.#options;
    const { revision } = await this.#stops.list();
    const confirmed = Promise.withResolvers<void>();
    const isAwaited = (cluster: Confirmation): boolean =>
      cluster.revision < revision || cluster.pending.some((copy) => isSameTarget(copy.target, target));
    let awaited = this.#clusters;
    const stopWatching = store.watch(CONFIRMED_PREFIX, (reading) => {
      awaited = awaited.filter((name) => isAwaited(confirmedBy(name, reading)));
      if (awaited.length === 0) confirmed.resolve();
    });
    await within(clock, CONFIRM_MS, confirmed.promise);
    stopWatching();
    return awaited;
  }
}

function formatConfirmation({ revision, ...copies }: Confirmation): string {
  return JSON.stringify({ revision, stops: toCopiesData(copies) });
}

/** The revision is 0 if the reading has no valid confirmation of this cluster. */
function confirmedBy(cluster: string, { entries }: Reading): Confirmation {
  const text = entries.find(({ key }) => key === CONFIRMED_PREFIX + cluster)?.value ?? '';
  const { revision, stops } = mapOf(parseJsonText(text));
  return { revision: Number.isSafeInteger(revision) ? Number(revision) : 0, ...parseCopies(stops) };
}
