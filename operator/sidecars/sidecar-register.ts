// A replica's register of connected and missing sidecars, saved in the store. One entry holds dozens of sidecars, so
// thousands of sidecars need only a few writes.
//
// Owners never grant anything to an unregistered sidecar. So the register shows a new owner which sidecars must report
// before it knows the usage.

import { setTimeout as pause } from 'node:timers/promises';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { type Clock, readClock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { AppliedLabels } from '../../lib/wire/pod-labels.ts';
import type { PodTraffic } from '../../lib/wire/pod-traffic.ts';
import { OrderedWriter } from '../store/ordered-writer.ts';
import type { Store, StoreChange } from '../store/store.ts';
import {
  forgottenKey,
  MISSED_MS,
  type RegisteredSidecar,
  readPart,
  registerPrefix,
  type StoredSidecar,
} from './register-layout.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';

/** The number of store entries of one replica. */
const PARTS = 64;

/** The pause between two writes. Changes in that time are batched. */
const GAP_MS = 100;

/** Retry interval after a store failure. */
const RETRY_MS = 1_000;

/** A disconnected sidecar that may still have calls running. */
export type MissingSidecar = RegisteredSidecar & { readonly missingMs: number };

type Registration = {
  sidecar: RegisteredSidecar;
  /**
   * The index of the sidecar's store entry. Entries are assigned round-robin, so that sidecars cannot make one too
   * large.
   */
  readonly part: number;
  /** When it disconnected; undefined while it is connected. */
  leftMs: number | undefined;
  isSaved: boolean;
};

export type RegisterOptions = {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** Name of this replica. */
  readonly replica: string;
  /** Called once the sidecar is saved. Owners may then accept its reports. */
  registered(instance: string): void;
};

/** The sidecars of one replica. */
export class SidecarRegister {
  readonly #options: RegisterOptions;
  readonly #prefix: string;
  readonly #writer: OrderedWriter;
  readonly #registrations = new Map<string, Registration>();
  /** Instance ids by sidecar name. */
  readonly #instances = new Map<string, Set<string>>();
  /** The names of recently removed instances, which a write-off may need a few seconds later. */
  readonly #removed = new BoundedMap<string>(1_024);
  readonly #changed = new Set<number>();
  /** Instances that were declared dead. */
  #forgotten: ReadonlySet<string> = new Set();
  #added = 0;
  #isResumed = false;
  #isClosed = false;
  #writing: Promise<void> | undefined;

  constructor(options: RegisterOptions) {
    this.#options = options;
    this.#prefix = registerPrefix(options.replica);
    this.#writer = new OrderedWriter(options.store, this.#prefix);
  }

  /** Loads the sidecars that an earlier run of this replica registered. */
  begin(): void {
    this.#writing ??= this.#writeAll();
  }

  /** The connected sidecars. */
  get connected(): readonly RegisteredSidecar[] {
    const registrations = [...this.#registrations.values()].filter(({ leftMs }) => leftMs === undefined);
    return registrations.map(({ sidecar }) => sidecar);
  }

  /** Registers a connected sidecar. `registered` may be called before or after this returns. */
  add(sidecar: SidecarIdentity): void {
    const { instance } = sidecar;
    const known = this.#registrations.get(instance);
    const { isSaved, part } = known ?? { isSaved: false, part: this.#added++ % PARTS };
    const { traffic, appliedLabels } = known?.sidecar ?? {};
    const reported = { ...(traffic && { traffic }), ...(appliedLabels && { appliedLabels }) };
    const registered = { ...sidecar, problem: '', ...reported };
    this.#set({ sidecar: registered, part, leftMs: undefined, isSaved });
    if (isSaved) this.#options.registered(instance);
    // The sidecar may have received newer policies before it reconnected, and does not report those again.
    const isAsSaved = known?.leftMs === undefined && known?.sidecar.revision === sidecar.revision;
    if (!isSaved || !isAsSaved) this.#change(part);
  }

  /**
   * Registers a sidecar as missing. Another replica last saw it `missingMs` ago. Does nothing if the sidecar is already
   * known or was declared dead.
   */
  adopt(sidecar: RegisteredSidecar, missingMs: number): void {
    if (this.has(sidecar.instance) || this.#forgotten.has(sidecar.instance)) return;
    const part = this.#added++ % PARTS;
    this.#set({ sidecar, part, leftMs: this.#options.clock.nowMs() - missingMs, isSaved: false });
    this.#change(part);
  }

  /** True if the sidecar is connected or missing. */
  has(instance: string): boolean {
    return this.#registrations.has(instance);
  }

  /** True if every missing sidecar is saved in the store. */
  get hasSavedMissing(): boolean {
    return [...this.#registrations.values()].every(({ leftMs, isSaved }) => isSaved || leftMs === undefined);
  }

  /** Time since the sidecar was last seen; 0 if it is not missing. */
  missingMs(instance: string): number {
    const leftMs = this.#registrations.get(instance)?.leftMs;
    return leftMs === undefined ? 0 : this.#options.clock.nowMs() - leftMs;
  }

  /** The sidecars that disconnected without notice, and for how long. */
  get missing(): readonly MissingSidecar[] {
    const nowMs = this.#options.clock.nowMs();
    return [...this.#registrations.values()].flatMap(({ sidecar, leftMs }) =>
      leftMs === undefined ? [] : [{ ...sidecar, missingMs: nowMs - leftMs }],
    );
  }

  /** NAMESPACE/NAME of a sidecar, or its instance id if it is unknown. */
  nameOf(instance: string): string {
    const registration = this.#registrations.get(instance);
    return registration === undefined
      ? (this.#removed.get(instance) ?? instance)
      : nameOf(registration.sidecar);
  }

  /** True if a sidecar with another name has this instance id. */
  isInstanceIdInUse(sidecar: SidecarIdentity): boolean {
    const known = this.#registrations.get(sidecar.instance)?.sidecar;
    return known !== undefined && nameOf(known) !== nameOf(sidecar);
  }

  /** The instances that this sidecar replaces. They have its name and its `place`, so they are certainly dead. */
  replacedBy(sidecar: SidecarIdentity): readonly string[] {
    const { place } = sidecar;
    return this.namesakesOf(sidecar).filter(
      (instance) => place !== '' && this.#registrations.get(instance)?.sidecar.place === place,
    );
  }

  /** True if another connected instance has the name and the `place` of this one. */
  isReplaced(sidecar: SidecarIdentity): boolean {
    return this.replacedBy(sidecar).some((other) => this.#registrations.get(other)?.leftMs === undefined);
  }

  /** Other instances of the same name. */
  namesakesOf(sidecar: SidecarIdentity): readonly string[] {
    const instances = [...(this.#instances.get(nameOf(sidecar)) ?? [])];
    return instances.filter((instance) => instance !== sidecar.instance);
  }

  /** Records the revision that the sidecar enforces, and why it rejected a newer one, if it did. */
  applied(instance: string, revision: number, problem: string): void {
    const registration = this.#registrations.get(instance);
    if (registration === undefined) return;
    registration.sidecar = { ...registration.sidecar, revision, problem };
    this.#change(registration.part);
  }

  /** Records the pod traffic that the sidecar reported. */
  setTraffic(instance: string, traffic: PodTraffic): void {
    const registration = this.#registrations.get(instance);
    if (
      registration === undefined ||
      traffic.changedAtMs <= (registration.sidecar.traffic?.changedAtMs ?? -1)
    )
      return;
    registration.sidecar = { ...registration.sidecar, traffic };
    this.#change(registration.part);
  }

  /** Records the labels that the sidecar has applied, unless newer ones are known. */
  setLabels(instance: string, appliedLabels: AppliedLabels): void {
    const registration = this.#registrations.get(instance);
    const knownAtMs = registration?.sidecar.appliedLabels?.changedAtMs ?? -1;
    if (registration === undefined || appliedLabels.changedAtMs <= knownAtMs) return;
    registration.sidecar = { ...registration.sidecar, appliedLabels };
    this.#change(registration.part);
  }

  /** Marks the sidecar as disconnected. */
  left(instance: string): void {
    const registration = this.#registrations.get(instance);
    if (registration === undefined) return;
    registration.leftMs = this.#options.clock.nowMs();
    this.#change(registration.part);
  }

  /**
   * Sets the full list of instances that were declared dead. Returns those that are not connected to this replica. If
   * an instance is connected, its declaration is deleted from the store.
   */
  setForgotten(instances: readonly string[]): readonly string[] {
    this.#forgotten = new Set(instances);
    const alive = [...this.#registrations.values()].filter((registration) =>
      this.#isWronglyForgotten(registration),
    );
    for (const { part } of alive) this.#change(part);
    return instances.filter((instance) => !alive.some(({ sidecar }) => sidecar.instance === instance));
  }

  /** Removes a sidecar that is dead or no longer holds any leases. */
  remove(instance: string): void {
    const registration = this.#registrations.get(instance);
    if (registration === undefined) return;
    this.#registrations.delete(instance);
    const name = nameOf(registration.sidecar);
    this.#removed.set(instance, name);
    this.#instances.get(name)?.delete(instance);
    if (this.#instances.get(name)?.size === 0) this.#instances.delete(name);
    this.#change(registration.part);
  }

  /**
   * Removes and returns the sidecars that were last seen over a day ago: they count as dead. `onDead` is called for
   * each while it is still registered. Call it every few seconds.
   */
  sweep(onDead?: (instance: string) => void): readonly string[] {
    const dead = [...this.#registrations.keys()].filter((instance) => this.missingMs(instance) > MISSED_MS);
    for (const instance of dead) {
      onDead?.(instance);
      this.remove(instance);
    }
    return dead;
  }

  /** Stops writing. The sidecars stay registered, because the other replicas may not know them yet. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
  }

  #set(registration: Registration): void {
    const { instance } = registration.sidecar;
    const name = nameOf(registration.sidecar);
    this.#registrations.set(instance, registration);
    this.#instances.set(name, (this.#instances.get(name) ?? new Set()).add(instance));
  }

  #change(part: number): void {
    this.#changed.add(part);
    this.#writing ??= this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    while ((this.#changed.size > 0 || !this.#isResumed) && !this.#isClosed) {
      const parts = [...this.#changed];
      this.#changed.clear();
      try {
        await this.#write(parts);
        await pause(GAP_MS, undefined, { ref: false });
      } catch (error) {
        // Do not warn about an unavailable store: the replica already logs that once.
        const isUnavailable = toProblem(error).code === 'UNAVAILABLE';
        this.#options.log[isUnavailable ? 'debug' : 'warn']('failed to register sidecars', { error });
        for (const part of parts) this.#changed.add(part);
        await pause(RETRY_MS, undefined, { ref: false });
      }
    }
    this.#writing = undefined;
  }

  async #write(parts: readonly number[]): Promise<void> {
    if (!this.#isResumed) await this.#resume();
    const byPart = new Map(parts.map((part) => [part, [] as Registration[]]));
    for (const registration of this.#registrations.values())
      byPart.get(registration.part)?.push(registration);
    const written = [...byPart.values()].flat();
    await this.#writer.write([
      ...written.filter((registration) => this.#isWronglyForgotten(registration)).map(toNoLongerForgotten),
      ...[...byPart].map(([part, registrations]) => this.#toChange(part, registrations)),
    ]);
    for (const registration of written) {
      if (registration.isSaved) continue;
      registration.isSaved = true;
      this.#options.registered(registration.sidecar.instance);
    }
  }

  #isWronglyForgotten({ sidecar, leftMs }: Registration): boolean {
    return leftMs === undefined && this.#forgotten.has(sidecar.instance);
  }

  #toChange(part: number, registrations: readonly Registration[]): StoreChange {
    const key = this.#prefix + String(part).padStart(2, '0');
    return registrations.length === 0
      ? { kind: 'delete', key }
      : {
          kind: 'put',
          key,
          value: JSON.stringify(registrations.map((registration) => this.#toStored(registration))),
        };
  }

  #toStored({ sidecar, leftMs }: Registration): StoredSidecar {
    const { nowMs, wallMs } = readClock(this.#options.clock);
    return leftMs === undefined ? sidecar : { ...sidecar, lastSeenAtMs: wallMs - (nowMs - leftMs) };
  }

  /** Loads the entries of this replica's earlier run, whose sidecars may reconnect. */
  async #resume(): Promise<void> {
    const entries = this.#writer.resume(await this.#options.store.read(this.#prefix));
    const { nowMs, wallMs } = readClock(this.#options.clock);
    for (const entry of entries) {
      const part = Number(entry.key.slice(this.#prefix.length));
      for (const { lastSeenAtMs, ...sidecar } of readPart(entry)) {
        const isHere = this.#registrations.has(sidecar.instance);
        const leftMs = nowMs - Math.max(0, wallMs - (lastSeenAtMs ?? wallMs));
        if (!isHere) this.#set({ sidecar, part, leftMs, isSaved: true });
        // Rewrite the entry. Sidecars that have reconnected now belong to a new entry, and the others must be marked as
        // disconnected.
        if (isHere || lastSeenAtMs === undefined) this.#changed.add(part);
      }
    }
    this.#isResumed = true;
  }
}

function toNoLongerForgotten({ sidecar }: Registration): StoreChange {
  return { kind: 'delete', key: forgottenKey(sidecar.instance) };
}
