// A replica's register of connected and missing sidecars, saved in the store. Each sidecar has its own entry, so a
// change costs the same in a fleet of any size.
//
// Owners never grant anything to an unregistered sidecar. So the register shows a new owner which sidecars must report
// before it knows the usage.

import { BoundedMap } from '../../core/common/bounded-map.ts';
import { type Clock, readClock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { AppliedLabels } from '../../lib/wire/pod-labels.ts';
import type { PodTraffic } from '../../lib/wire/pod-traffic.ts';
import { OrderedWriter } from '../store/ordered-writer.ts';
import type { Store, StoreChange } from '../store/store.ts';
import {
  forgottenKey,
  MISSED_MS,
  type RegisteredSidecar,
  readEntry,
  registerPrefix,
  type StoredSidecar,
} from './register-layout.ts';
import type { RegisterMirror } from './register-mirror.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';

/** The maximum number of entries in one batch. A new sidecar waits for at most one batch before its own. */
const BATCH_ENTRIES = 480;

/** The pause between two writes. Changes in that time are batched. */
const GAP_MS = 100;

/** Retry interval after a store failure. */
const RETRY_MS = 1_000;

/** A disconnected sidecar that may still have calls running. */
export type MissingSidecar = RegisteredSidecar & { readonly missingMs: number };

type Registration = {
  sidecar: RegisteredSidecar;
  /** The key of its entry; undefined until its first write begins. */
  key: string | undefined;
  /** When it disconnected; undefined while it is connected. */
  leftMs: number | undefined;
  isSaved: boolean;
  /** True if another replica, or an earlier run of this one, has registered the sidecar. It may then have leases. */
  isAdopted: boolean;
  /** True if the sidecar has replaced a dead process. It may then have fallback allowances before it is saved. */
  isSuccessor: boolean;
};

/** A registration to save, or the key of an entry to delete. */
type PendingWrite = Registration | string;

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
  /** Connected sidecars that wait to be registered. They are written first. */
  readonly #urgent = new Set<Registration>();
  /** All pending writes, in order. An entry is deleted only after the writes that replace it. */
  #pending = new Set<PendingWrite>();
  /** Instances that were declared dead. */
  #forgotten: ReadonlySet<string> = new Set();
  /** The callers of `nextWrite`, oldest first. */
  readonly #awaitingWrite: ((revision: number) => void)[] = [];
  #nextEntry = 0;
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

  /** The store revision of the newest write. */
  get revision(): number {
    return this.#writer.revision;
  }

  /** Resolves to the revision of a write that begins after this call. It stays pending until one succeeds. */
  nextWrite(): Promise<number> {
    return new Promise((resolve) => {
      this.#awaitingWrite.push(resolve);
      // Deleting a key that never exists changes nothing but the writer's sequence key.
      this.#enqueue(`${this.#prefix}none`);
    });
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
    const { traffic, appliedLabels } = known?.sidecar ?? {};
    const reported = { ...(traffic && { traffic }), ...(appliedLabels && { appliedLabels }) };
    const registered = { ...sidecar, problem: '', ...reported };
    // The sidecar may have received newer policies before it reconnected, and does not report those again.
    const isAsSaved = known?.leftMs === undefined && known?.sidecar.revision === sidecar.revision;
    const registration = known ?? this.#create(registered, undefined);
    registration.sidecar = registered;
    registration.leftMs = undefined;
    if (registration.isSaved) this.#options.registered(instance);
    else this.#urgent.add(registration);
    if (!registration.isSaved || !isAsSaved) this.#enqueue(registration);
  }

  /**
   * Keeps a sidecar that another replica has registered, unless it was declared dead. If it is not known yet, it counts
   * as missing, and as last seen `missingMs` ago.
   */
  adopt(sidecar: RegisteredSidecar, missingMs: number): void {
    if (this.#forgotten.has(sidecar.instance)) return;
    const known = this.#registrations.get(sidecar.instance);
    const registration = known ?? this.#create(sidecar, this.#options.clock.nowMs() - missingMs);
    registration.isAdopted = true;
    if (known === undefined) this.#enqueue(registration);
  }

  /**
   * Records that the sidecar has replaced a dead process. Call it before removing that process, so that the store
   * always lists one of the two. Until `add`, an unknown sidecar counts as missing.
   */
  markSuccessor(sidecar: SidecarIdentity): void {
    const known = this.#registrations.get(sidecar.instance);
    const registration = known ?? this.#create({ ...sidecar, problem: '' }, this.#options.clock.nowMs());
    registration.isSuccessor = true;
    if (known === undefined) this.#enqueue(registration);
  }

  /** The instances that have replaced a dead process, whether or not they are saved. */
  get successors(): readonly string[] {
    return [...this.#registrations].flatMap(([instance, { isSuccessor }]) => (isSuccessor ? instance : []));
  }

  /** True if the sidecar is connected or missing. */
  has(instance: string): boolean {
    return this.#registrations.has(instance);
  }

  /** True if the sidecar is connected or missing, but is not in this replica's stored register yet. */
  isUnsaved(instance: string): boolean {
    return this.#registrations.get(instance)?.isSaved === false;
  }

  /**
   * Writes the entries again that the mirror lacks. They are lost if etcd was restored, or if this replica was
   * disconnected for so long that its register was deleted.
   */
  repair({ revision, entries }: Pick<RegisterMirror, 'entries' | 'revision'>): void {
    // A lagging mirror lacks all recent entries. Writing those again would add load when etcd is already slow.
    if (revision < this.#writer.revision) return;
    for (const registration of this.#registrations.values())
      if (registration.isSaved && !entries.has(registration.key ?? '')) this.#enqueue(registration);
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

  /** Another connected instance with the name and the `place` of this one; undefined if there is none. */
  successorOf(sidecar: SidecarIdentity): RegisteredSidecar | undefined {
    const others = this.replacedBy(sidecar).flatMap((other) => this.#registrations.get(other) ?? []);
    return others.find(({ leftMs }) => leftMs === undefined)?.sidecar;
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
    this.#enqueue(registration);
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
    this.#enqueue(registration);
  }

  /** Records the labels that the sidecar has applied, unless newer ones are known. */
  setLabels(instance: string, appliedLabels: AppliedLabels): void {
    const registration = this.#registrations.get(instance);
    const knownAtMs = registration?.sidecar.appliedLabels?.changedAtMs ?? -1;
    if (registration === undefined || appliedLabels.changedAtMs <= knownAtMs) return;
    registration.sidecar = { ...registration.sidecar, appliedLabels };
    this.#enqueue(registration);
  }

  /**
   * Marks the sidecar as disconnected. A sidecar that was never registered and has replaced no process has no leases,
   * and is removed. Otherwise every sidecar that starts and exits while etcd is unavailable would count as missing for
   * a day.
   */
  left(instance: string): void {
    const registration = this.#registrations.get(instance);
    if (registration === undefined) return;
    registration.leftMs = this.#options.clock.nowMs();
    if (registration.isSaved || registration.isAdopted || registration.isSuccessor)
      this.#enqueue(registration);
    else this.remove(instance);
  }

  /**
   * Sets the full list of instances that were declared dead. Returns those that are not connected to this replica. If
   * an instance is connected, its declaration is deleted from the store.
   */
  setForgotten(instances: readonly string[]): readonly string[] {
    this.#forgotten = new Set(instances);
    return instances.filter((instance) => {
      const registration = this.#registrations.get(instance);
      if (registration === undefined || registration.leftMs !== undefined) return true;
      this.#enqueue(registration);
      return false;
    });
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
    this.#urgent.delete(registration);
    this.#pending.delete(registration);
    if (registration.key !== undefined) this.#enqueue(registration.key);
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

  #create(sidecar: RegisteredSidecar, leftMs: number | undefined): Registration {
    const registration = {
      sidecar,
      key: undefined,
      leftMs,
      isSaved: false,
      isAdopted: false,
      isSuccessor: false,
    };
    this.#registrations.set(sidecar.instance, registration);
    this.#instances.getOrInsert(nameOf(sidecar), new Set()).add(sidecar.instance);
    return registration;
  }

  #enqueue(write: PendingWrite): void {
    this.#pending.add(write);
    this.#writing ??= this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    while ((this.#pending.size > 0 || !this.#isResumed) && !this.#isClosed) {
      try {
        if (!this.#isResumed) await this.#resume();
        const count = await this.#writeBatch();
        if (count < BATCH_ENTRIES) await sleep(this.#options.clock, GAP_MS, { ref: false });
      } catch (error) {
        // Do not warn about an unavailable store: the replica already logs that once.
        const isUnavailable = toProblem(error).code === 'UNAVAILABLE';
        this.#options.log[isUnavailable ? 'debug' : 'warn']('failed to register sidecars', { error });
        await sleep(this.#options.clock, RETRY_MS, { ref: false });
      }
    }
    this.#writing = undefined;
  }

  /** Resolves to the number of entries written. If it rejects, they are pending again. */
  async #writeBatch(): Promise<number> {
    const batch = new Set<PendingWrite>();
    for (const queue of [this.#urgent, this.#pending])
      for (const write of queue) {
        if (batch.size === BATCH_ENTRIES) break;
        batch.add(write);
      }
    for (const write of batch) this.#pending.delete(write);
    const awaiting = this.#awaitingWrite.length;
    try {
      await this.#writer.write([...batch].flatMap((write) => this.#toChanges(write)));
    } catch (error) {
      const needed = [...batch].filter((write) => typeof write === 'string' || this.#isCurrent(write));
      this.#pending = new Set([...needed, ...this.#pending]);
      throw error;
    }
    for (const write of batch) if (typeof write !== 'string') this.#markSaved(write);
    for (const resolve of this.#awaitingWrite.splice(0, awaiting)) resolve(this.#writer.revision);
    return batch.size;
  }

  #markSaved(registration: Registration): void {
    if (registration.isSaved || !this.#isCurrent(registration)) return;
    registration.isSaved = true;
    this.#urgent.delete(registration);
    this.#options.registered(registration.sidecar.instance);
  }

  /** False once the registration was removed, even if its sidecar has registered again. */
  #isCurrent(registration: Registration): boolean {
    return this.#registrations.get(registration.sidecar.instance) === registration;
  }

  #toChanges(write: PendingWrite): readonly StoreChange[] {
    if (typeof write === 'string') return [{ kind: 'delete', key: write }];
    const { instance } = write.sidecar;
    write.key ??= this.#prefix + this.#nextEntry++;
    const put = { kind: 'put', key: write.key, value: JSON.stringify([this.#toStored(write)]) } as const;
    const isWronglyForgotten = write.leftMs === undefined && this.#forgotten.has(instance);
    return isWronglyForgotten ? [{ kind: 'delete', key: forgottenKey(instance) }, put] : [put];
  }

  #toStored({ sidecar, leftMs }: Registration): StoredSidecar {
    const { nowMs, wallMs } = readClock(this.#options.clock);
    return leftMs === undefined ? sidecar : { ...sidecar, lastSeenAtMs: wallMs - (nowMs - leftMs) };
  }

  /** Loads the entries of this replica's earlier run, whose sidecars may reconnect. */
  async #resume(): Promise<void> {
    const entries = this.#writer.resume(await this.#options.store.read(this.#prefix));
    for (const { key, sidecars } of entries.map(readEntry)) {
      const number = Number(key.slice(this.#prefix.length));
      if (Number.isSafeInteger(number)) this.#nextEntry = Math.max(this.#nextEntry, number + 1);
      // An entry is replaced if it lists several sidecars, or a sidecar that has already reconnected.
      const isKept = sidecars.length === 1 && !sidecars.some(({ instance }) => this.has(instance));
      for (const sidecar of sidecars) this.#resumeSidecar(sidecar, isKept ? key : undefined);
      if (!isKept) this.#pending.add(key);
    }
    this.#isResumed = true;
  }

  #resumeSidecar({ lastSeenAtMs, ...sidecar }: StoredSidecar, key: string | undefined): void {
    const known = this.#registrations.get(sidecar.instance);
    if (known !== undefined) {
      known.isAdopted = true;
      return;
    }
    const { nowMs, wallMs } = readClock(this.#options.clock);
    const registration = this.#create(sidecar, nowMs - Math.max(0, wallMs - (lastSeenAtMs ?? wallMs)));
    registration.key = key;
    registration.isSaved = true;
    // A sidecar that was connected must be marked as disconnected.
    if (key === undefined || lastSeenAtMs === undefined) this.#pending.add(registration);
  }
}
