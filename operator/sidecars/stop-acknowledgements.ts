// Tracks which stop list each sidecar has acknowledged. Every sidecar is connected to every replica, so each replica
// knows this for the whole fleet, and nothing is stored in etcd.

import { type NamespaceScope, reaches } from '../../core/page/viewer-context.ts';
import { type Enforcer, type MissCause, mustEnforce, type Reach, toReach } from '../../core/stops/reach.ts';
import { isSameStop, type StopAction, toActionData } from '../../core/stops/stop-action.ts';
import { NO_STOPS, type StopList } from '../../core/stops/stop-list.ts';
import type { Clock, ClockReading } from '../../lib/runtime/clock.ts';
import { within } from '../../lib/runtime/wait.ts';
import { nameOf } from './sidecar-hello.ts';

/** How long after its start a stop waits for acknowledgements. It ends before the command's timeout. */
export const ACKNOWLEDGE_MS = 3_000;

/**
 * `instance` is undefined for a pod whose sidecar is not registered, or that has none. A sidecar also counts as
 * `connected` if it is connected only to other replicas, as it is for a moment after this one has started.
 */
export type StopEnforcer = Enforcer & {
  readonly instance: string | undefined;
  readonly link: 'connected' | Exclude<MissCause, 'unresponsive'>;
};

type Options = {
  readonly clock: Clock;
  readonly unit: Reach['unit'];
  enforcers(): readonly StopEnforcer[];
};

export class StopAcknowledgements {
  readonly #options: Options;
  /** The acknowledged revision by instance id. */
  readonly #applied = new Map<string, number>();
  /** Called with the instance after each acknowledgement, and without one after each new list. */
  readonly #listeners = new Set<(instance?: string) => void>();
  #list = NO_STOPS;
  /** For each active stop, the revision from which all lists that this replica has sent contain it. */
  #since: ReadonlyMap<string, number> = new Map();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call it with each list before it is sent to sidecars. */
  setList(list: StopList): void {
    this.#list = list;
    this.#since = new Map(list.stops.map(keyOf).map((key) => [key, this.#since.get(key) ?? list.revision]));
    for (const listener of this.#listeners) listener();
  }

  /** Records the revision of the list that a sidecar enforces. */
  record(instance: string, revision: number): void {
    this.#applied.set(instance, revision);
    for (const listener of this.#listeners) listener(instance);
  }

  /** Forgets the sidecars that are no longer registered. Call it every few seconds. */
  sweep(isRegistered: (instance: string) => boolean): void {
    for (const instance of this.#applied.keys()) if (!isRegistered(instance)) this.#applied.delete(instance);
  }

  /** Returns a function that gives the current reach of a stop, within the namespaces of `scope`. */
  measure(scope: NamespaceScope = 'all'): (stop: StopAction) => Reach {
    const { unit, enforcers } = this.#options;
    const all = enforcers().filter(({ namespace }) => reaches(scope, namespace));
    return (stop) => {
      const since = this.#since.get(keyOf(stop));
      const own = all.filter((each) => mustEnforce(each, stop.target));
      return toReach(
        unit,
        own.map((each) => ({ name: nameOf(each), cause: this.#causeOf(each, since) })),
      );
    };
  }

  /**
   * Waits until the connected sidecars have acknowledged a stop that this replica has just stored, and resolves to its
   * reach. `started` is the time before it was stored. Never rejects.
   */
  async confirm(action: StopAction, started: ClockReading): Promise<Reach> {
    const endMs = started.nowMs + ACKNOWLEDGE_MS;
    const findStored = () => this.#list.stops.find((stop) => isSameStop(stop, action));
    // Times are stored in seconds. An older stop on the same target may have been lifted meanwhile.
    await this.#until(endMs, () => (findStored()?.atMs ?? 0) > started.wallMs - 1_000);
    const stop = findStored() ?? action;
    const since = this.#since.get(keyOf(stop));
    const awaited = new Set(
      this.#options
        .enforcers()
        .filter((each) => mustEnforce(each, stop.target) && this.#causeOf(each, since) === 'unresponsive')
        .map(({ instance }) => instance),
    );
    await this.#until(endMs, (instance) => {
      if (this.#hasApplied(instance, since)) awaited.delete(instance);
      return awaited.size === 0;
    });
    return this.measure()(stop);
  }

  async #until(endMs: number, isDone: (instance?: string) => boolean): Promise<void> {
    if (isDone()) return;
    const { clock } = this.#options;
    const done = Promise.withResolvers<void>();
    const listener = (instance?: string): void => {
      if (isDone(instance)) done.resolve();
    };
    this.#listeners.add(listener);
    await within(clock, Math.max(0, endMs - clock.nowMs()), done.promise);
    this.#listeners.delete(listener);
  }

  /** Why the stop is not confirmed; undefined if it is. A sidecar keeps its stops when it loses its connection. */
  #causeOf({ instance, link }: StopEnforcer, since: number | undefined): MissCause | undefined {
    if (this.#hasApplied(instance, since)) return undefined;
    return link === 'connected' ? 'unresponsive' : link;
  }

  #hasApplied(instance: string | undefined, since = Number.POSITIVE_INFINITY): boolean {
    const revision = this.#applied.get(instance ?? '') ?? 0;
    // A list that this replica does not know yet may lack the stop.
    return revision >= since && revision <= this.#list.revision;
  }
}

function keyOf(stop: StopAction): string {
  return JSON.stringify(toActionData(stop));
}
