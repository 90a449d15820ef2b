// Which sidecars are connected to a replica or missing, written to the store: some dozens in one entry, so that thousands cost a few writes.
//
// No owner grants anything to a sidecar that is not registered. So a new owner knows whom it must hear before it can know what is
// in use.

import { setTimeout as pause } from 'node:timers/promises';
import { type Clock, readClock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import { toProblem } from '../../runtime/problem.ts';
import type { PodTraffic } from '../../wire/pod-traffic.ts';
import { OrderedWriter } from '../store/ordered-writer.ts';
import type { Change, Store } from '../store/store.ts';
import {
  forgottenKey,
  MISSED_MS,
  type RegisteredSidecar,
  readPart,
  registerPrefix,
  type StoredSidecar,
} from './register-layout.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';

/** Entries of one replica. */
const PARTS = 64;

/** Between two writes. What changes meanwhile is written together. */
const GAP_MS = 100;

/** After a failure of the store. */
const RETRY_MS = 1_000;

/** One that is not connected any more, and may have calls running. */
export type MissingSidecar = RegisteredSidecar & { readonly missingMs: number };

type Guest = {
  sidecar: RegisteredSidecar;
  /** Its entry. They are given out in turn: a sidecar cannot choose one, to make it larger than the store takes. */
  readonly part: number;
  /** When it went; undefined while it is connected. */
  leftMs: number | undefined;
  isSaved: boolean;
};

export type RegisterOptions = {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  /** Name of this replica. */
  readonly replica: string;
  /** The sidecar is registered: owners may take its reports. */
  registered(instance: string): void;
};

/** The sidecars of one replica. */
export class SidecarRegister {
  readonly #options: RegisterOptions;
  readonly #prefix: string;
  readonly #writer: OrderedWriter;
  readonly #guests = new Map<string, Guest>();
  /** By name. */
  readonly #instances = new Map<string, Set<string>>();
  readonly #changed = new Set<number>();
  /** Instances that somebody has said are dead. */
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

  /** Takes up what an earlier run of this replica has registered. */
  begin(): void {
    this.#writing ??= this.#writeAll();
  }

  /** Those that are connected. */
  get connected(): readonly RegisteredSidecar[] {
    const guests = [...this.#guests.values()].filter(({ leftMs }) => leftMs === undefined);
    return guests.map(({ sidecar }) => sidecar);
  }

  /** The sidecar is connected. `registered` is called before or after this returns. */
  add(sidecar: SidecarIdentity): void {
    const { instance } = sidecar;
    const known = this.#guests.get(instance);
    const { isSaved, part } = known ?? { isSaved: false, part: this.#added++ % PARTS };
    const traffic = known?.sidecar.traffic;
    const registered = { ...sidecar, problem: '', ...(traffic && { traffic }) };
    this.#set({ sidecar: registered, part, leftMs: undefined, isSaved });
    if (isSaved) this.#options.registered(instance);
    // It may have got newer policies before it came back, and then never speaks of them.
    const isAsSaved = known?.leftMs === undefined && known?.sidecar.revision === sidecar.revision;
    if (!isSaved || !isAsSaved) this.#change(part);
  }

  /** Another replica has seen this sidecar, so long ago. It is missing here from now on, unless it is known or forgotten. */
  adopt(sidecar: RegisteredSidecar, missingMs: number): void {
    if (this.has(sidecar.instance) || this.#forgotten.has(sidecar.instance)) return;
    const part = this.#added++ % PARTS;
    this.#set({ sidecar, part, leftMs: this.#options.clock.nowMs() - missingMs, isSaved: false });
    this.#change(part);
  }

  /** Is it connected, or missing? */
  has(instance: string): boolean {
    return this.#guests.has(instance);
  }

  /** Does the store have all that are missing here? */
  get hasSavedMissing(): boolean {
    return [...this.#guests.values()].every(({ leftMs, isSaved }) => isSaved || leftMs === undefined);
  }

  /** Since it was last seen; 0 for one that is not missing. */
  missingMs(instance: string): number {
    const leftMs = this.#guests.get(instance)?.leftMs;
    return leftMs === undefined ? 0 : this.#options.clock.nowMs() - leftMs;
  }

  /** Those that went without a word, with for how long. */
  get missing(): readonly MissingSidecar[] {
    const nowMs = this.#options.clock.nowMs();
    return [...this.#guests.values()].flatMap(({ sidecar, leftMs }) =>
      leftMs === undefined ? [] : [{ ...sidecar, missingMs: nowMs - leftMs }],
    );
  }

  /** NAMESPACE/NAME of a sidecar; its instance where it is not known. */
  nameOf(instance: string): string {
    const guest = this.#guests.get(instance);
    return guest === undefined ? instance : nameOf(guest.sidecar);
  }

  /** Is there another sidecar, of another name, with this instance? */
  isTaken(sidecar: SidecarIdentity): boolean {
    const known = this.#guests.get(sidecar.instance)?.sidecar;
    return known !== undefined && nameOf(known) !== nameOf(sidecar);
  }

  /** Instances that are dead for certain, because this one has their name where only one can have it. */
  outlivedBy(sidecar: SidecarIdentity): readonly string[] {
    const { place } = sidecar;
    return this.namesakesOf(sidecar).filter(
      (instance) => place !== '' && this.#guests.get(instance)?.sidecar.place === place,
    );
  }

  /** Is another one connected that has its name where only one can have it? */
  isOutlived(sidecar: SidecarIdentity): boolean {
    return this.outlivedBy(sidecar).some((other) => this.#guests.get(other)?.leftMs === undefined);
  }

  /** Other instances of the same name. */
  namesakesOf(sidecar: SidecarIdentity): readonly string[] {
    const instances = [...(this.#instances.get(nameOf(sidecar)) ?? [])];
    return instances.filter((instance) => instance !== sidecar.instance);
  }

  /** The sidecar has told what became of policies. */
  applied(instance: string, revision: number, problem: string): void {
    const guest = this.#guests.get(instance);
    if (guest === undefined) return;
    guest.sidecar = { ...guest.sidecar, revision, problem };
    this.#change(guest.part);
  }

  /** The sidecar has reported the traffic of its pod. */
  setTraffic(instance: string, traffic: PodTraffic): void {
    const guest = this.#guests.get(instance);
    if (guest === undefined || traffic.changedAtMs <= (guest.sidecar.traffic?.changedAtMs ?? -1)) return;
    guest.sidecar = { ...guest.sidecar, traffic };
    this.#change(guest.part);
  }

  /** The sidecar is not connected any more. */
  left(instance: string): void {
    const guest = this.#guests.get(instance);
    if (guest === undefined) return;
    guest.leftMs = this.#options.clock.nowMs();
    this.#change(guest.part);
  }

  /**
   * Somebody has said that these are dead, and no others. Returns those that are: one that is connected here lives, and the store is told
   * so.
   */
  setForgotten(instances: readonly string[]): readonly string[] {
    this.#forgotten = new Set(instances);
    const alive = [...this.#guests.values()].filter((guest) => this.#isWronglyForgotten(guest));
    for (const { part } of alive) this.#change(part);
    return instances.filter((instance) => !alive.some(({ sidecar }) => sidecar.instance === instance));
  }

  /** The sidecar is dead, or holds nothing any more. */
  remove(instance: string): void {
    const guest = this.#guests.get(instance);
    if (guest === undefined) return;
    this.#guests.delete(instance);
    const name = nameOf(guest.sidecar);
    this.#instances.get(name)?.delete(instance);
    if (this.#instances.get(name)?.size === 0) this.#instances.delete(name);
    this.#change(guest.part);
  }

  /** Forgets who was last seen a day ago. Returns them: they count as dead. Call it every few seconds. */
  sweep(): readonly string[] {
    const dead = [...this.#guests.keys()].filter((instance) => this.missingMs(instance) > MISSED_MS);
    for (const instance of dead) this.remove(instance);
    return dead;
  }

  /** Writes nothing any more. Its sidecars stay registered: no other replica may know them yet. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
  }

  #set(guest: Guest): void {
    const { instance } = guest.sidecar;
    const name = nameOf(guest.sidecar);
    this.#guests.set(instance, guest);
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
        // That the store is silent is told elsewhere, once.
        const isSilent = toProblem(error).code === 'UNAVAILABLE';
        this.#options.log[isSilent ? 'debug' : 'warn']('sidecars cannot be registered', { error });
        for (const part of parts) this.#changed.add(part);
        await pause(RETRY_MS, undefined, { ref: false });
      }
    }
    this.#writing = undefined;
  }

  async #write(parts: readonly number[]): Promise<void> {
    if (!this.#isResumed) await this.#resume();
    const byPart = new Map(parts.map((part) => [part, [] as Guest[]]));
    for (const guest of this.#guests.values()) byPart.get(guest.part)?.push(guest);
    const written = [...byPart.values()].flat();
    await this.#writer.write([
      ...written.filter((guest) => this.#isWronglyForgotten(guest)).map(toNoLongerForgotten),
      ...[...byPart].map(([part, guests]) => this.#toChange(part, guests)),
    ]);
    for (const guest of written) {
      if (guest.isSaved) continue;
      guest.isSaved = true;
      this.#options.registered(guest.sidecar.instance);
    }
  }

  #isWronglyForgotten({ sidecar, leftMs }: Guest): boolean {
    return leftMs === undefined && this.#forgotten.has(sidecar.instance);
  }

  #toChange(part: number, guests: readonly Guest[]): Change {
    const key = this.#prefix + String(part).padStart(2, '0');
    return guests.length === 0
      ? { kind: 'delete', key }
      : { kind: 'put', key, value: JSON.stringify(guests.map((guest) => this.#toStored(guest))) };
  }

  #toStored({ sidecar, leftMs }: Guest): StoredSidecar {
    const { nowMs, wallMs } = readClock(this.#options.clock);
    return leftMs === undefined ? sidecar : { ...sidecar, lastSeenAtMs: wallMs - (nowMs - leftMs) };
  }

  /** Sidecars of an earlier run of this replica may come back, too. */
  async #resume(): Promise<void> {
    const entries = this.#writer.resume(await this.#options.store.read(this.#prefix));
    const { nowMs, wallMs } = readClock(this.#options.clock);
    for (const entry of entries) {
      const part = Number(entry.key.slice(this.#prefix.length));
      for (const { lastSeenAtMs, ...sidecar } of readPart(entry)) {
        const isHere = this.#guests.has(sidecar.instance);
        const leftMs = nowMs - Math.max(0, wallMs - (lastSeenAtMs ?? wallMs));
        if (!isHere) this.#set({ sidecar, part, leftMs, isSaved: true });
        // One that is here again has a new entry, and must not stay in the old one; any other one is not connected any more.
        if (isHere || lastSeenAtMs === undefined) this.#changed.add(part);
      }
    }
    this.#isResumed = true;
  }
}

function toNoLongerForgotten({ sidecar }: Guest): Change {
  return { kind: 'delete', key: forgottenKey(sidecar.instance) };
}
