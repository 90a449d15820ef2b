// Reconciles the sidecar register of one replica with those of the others.
//
// A disconnected sidecar keeps using its fallback allowance, so every replica must remember it. And when one replica
// knows that a sidecar is dead, the others must learn it.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { Store, StoreChange } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import { type KnownSidecar, toKnownSidecars } from './known-sidecar.ts';
import {
  forgottenKey,
  MISSED_MS,
  REMEMBERED_MS,
  type Registers,
  readRegisters,
  toRegisters,
} from './register-layout.ts';
import type { RegisterMirror } from './register-mirror.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';
import type { SidecarRegister } from './sidecar-register.ts';

/** A mirror that lacks a write for this long is reported. */
export const MAX_LAG_MS = 60_000;

/** Registers of up to this many entries are read from the store. A busy replica would need a minute for large ones. */
export const MAX_READ_ENTRIES = 500;

/** How long to wait for the mirror before reading large registers anyway, and how often to check it. */
const CATCH_UP_MS = 10_000;
const CATCH_UP_POLL_MS = 20;

export type ReconcilerOptions = {
  readonly store: Pick<Store, 'read' | 'write'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly register: SidecarRegister;
  readonly mirror: Pick<RegisterMirror, 'entries' | 'revision'>;
  isMember(replica: string): boolean;
  /** Called for a sidecar that is certainly dead, because its successor has connected. */
  markReplaced(instance: string, successor: SidecarIdentity): void;
  /** Whether the sidecar's last report has not reached etcd yet. An owner would write its shares off. */
  isReportKept(instance: string): boolean;
};

/**
 * Reconciles one register.
 *
 * @throws From any async method, if the store operation fails.
 */
export class RegisterReconciler {
  readonly #options: ReconcilerOptions;
  /**
   * Terminated instances. Each maps to the time when this replica learned of the termination, or last saw the instance
   * in a register.
   */
  readonly #ended = new Map<string, number>();
  /**
   * Replicas that have left but still have entries in the store. Each maps to the time when its departure was first
   * noticed.
   */
  #departed: ReadonlyMap<string, number> = new Map();
  /** The newest read of `expected`. Never rejects. */
  #lastRead: Promise<unknown> = Promise.resolve();
  /** The read of `expected` that has not begun yet. */
  #nextRead: Promise<ReadonlySet<string>> | undefined;

  /** The oldest write of this replica that the mirror has not shown yet. */
  #awaited = { revision: 0, sinceMs: 0, isLogged: false };

  constructor(options: ReconcilerOptions) {
    this.#options = options;
  }

  /** Records that the sidecar has shut down or is dead. */
  ended(instance: string): void {
    this.#ended.set(instance, this.#options.clock.nowMs());
  }

  /**
   * Returns the instances that may have grants or shares from an earlier owner. They are all added to this replica's
   * register, so an owner can stop waiting for a sidecar as soon as the register drops it.
   */
  expected(): Promise<ReadonlySet<string>> {
    // A replica acquires dozens of shards at once, so they share reads. A read that has already begun is not shared,
    // because it may miss a sidecar to which the previous owner has granted something since.
    this.#nextRead ??= this.#lastRead.then(() => {
      this.#nextRead = undefined;
      return this.#readExpected();
    });
    this.#lastRead = this.#nextRead.catch(() => undefined);
    return this.#nextRead;
  }

  /**
   * Adopts the sidecars that are not connected to any member. Also notifies all replicas of dead sidecars that they
   * have missed. Call it every few seconds.
   */
  async reconcile(): Promise<void> {
    const { store, register, mirror, clock } = this.#options;
    this.#logLag();
    if (mirror.revision === 0) return;
    register.repair(mirror);
    const known = this.#toKnown(toRegisters([...mirror.entries.values()]));
    const unconnected = known.filter(({ connectedTo }) => connectedTo.length === 0);
    this.#adopt(unconnected);
    const ended = unconnected.filter(
      ({ sidecar: { instance } }) => this.#ended.has(instance) && !register.has(instance),
    );
    // Remember them while any entry lists them. During an outage, that includes the entries that could not be deleted.
    for (const { sidecar } of known) if (this.#ended.has(sidecar.instance)) this.ended(sidecar.instance);
    for (const [instance, atMs] of this.#ended)
      if (clock.nowMs() - atMs > REMEMBERED_MS) this.#ended.delete(instance);
    const connected = Map.groupBy(
      ended.length === 0 ? [] : known.filter(({ connectedTo }) => connectedTo.length > 0),
      ({ sidecar }) => nameOf(sidecar),
    );
    const notices = ended
      .filter(({ sidecar }) => !this.#options.isReportKept(sidecar.instance))
      .filter((each) => this.#mayNotify(each, connected.get(nameOf(each.sidecar)) ?? []))
      .map(({ sidecar }) => ({ kind: 'put', key: forgottenKey(sidecar.instance), value: '' }) as const);
    for (const part of toWriteParts(notices)) await store.write([], part);
  }

  /**
   * Deletes the entries of replicas that left long ago. Call it on one replica, immediately after `reconcile`. An entry
   * stays until this replica has saved the sidecars that it adopted from it.
   */
  async deleteDeparted(): Promise<void> {
    const { store, register, mirror, clock, isMember } = this.#options;
    const nowMs = clock.nowMs();
    const departed = new Map<string, number>();
    const old: StoreChange[] = [];
    for (const { key, replica, sidecars } of mirror.entries.values()) {
      if (isMember(replica)) continue;
      const sinceMs = departed.getOrInsert(replica, this.#departed.get(replica) ?? nowMs);
      if (nowMs - sinceMs > REMEMBERED_MS && !sidecars.some(({ instance }) => register.isUnsaved(instance)))
        old.push({ kind: 'delete', key });
    }
    this.#departed = departed;
    for (const part of toWriteParts(old)) await store.write([], part);
  }

  #logLag(): void {
    const { register, mirror, clock, log } = this.#options;
    const { revision, sinceMs, isLogged } = this.#awaited;
    // A restore lowers the revisions.
    if (mirror.revision >= Math.min(revision, register.revision)) {
      if (isLogged) log.info('the list of sidecars is up to date again');
      this.#awaited = { revision: register.revision, sinceMs: clock.nowMs(), isLogged: false };
    } else if (!isLogged && clock.nowMs() - sinceMs >= MAX_LAG_MS) {
      log.warn(
        'the list of sidecars is outdated, so lost ones are released late: check the CPU of this replica and of etcd',
      );
      this.#awaited.isLogged = true;
    }
  }

  async #readExpected(): Promise<ReadonlySet<string>> {
    const { store, register, mirror } = this.#options;
    const isCurrent = mirror.entries.size > MAX_READ_ENTRIES && (await this.#awaitMirror());
    const known = this.#toKnown(
      isCurrent ? toRegisters([...mirror.entries.values()]) : await readRegisters(store),
    );
    this.#adopt(known);
    const listed = known.map(({ sidecar }) => sidecar.instance).filter((instance) => register.has(instance));
    // After an outage of etcd, the store may list only the dead process.
    return new Set([...listed, ...register.successors]);
  }

  /** Resolves to whether the mirror has every write that finished before this call. */
  async #awaitMirror(): Promise<boolean> {
    const { register, mirror, clock } = this.#options;
    const [untilMs, before] = [clock.nowMs() + CATCH_UP_MS, mirror.revision];
    let written = Number.POSITIVE_INFINITY;
    void register.nextWrite().then((revision) => {
      written = revision;
    });
    while (mirror.revision < written && clock.nowMs() < untilMs)
      await sleep(clock, CATCH_UP_POLL_MS, { ref: false });
    // After a restore, the mirror can have a higher revision than the store.
    return before < written && written <= mirror.revision;
  }

  #toKnown(registers: Registers): readonly KnownSidecar[] {
    const { clock, isMember } = this.#options;
    return toKnownSidecars(registers, isMember, clock.wallMs());
  }

  #adopt(known: readonly KnownSidecar[]): void {
    const { register, markReplaced } = this.#options;
    for (const { sidecar, connectedTo, silentMs = 0 } of known) {
      if (this.#ended.has(sidecar.instance) || silentMs > MISSED_MS) continue;
      const successor = connectedTo.length === 0 ? register.successorOf(sidecar) : undefined;
      if (successor === undefined) register.adopt(sidecar, silentMs);
      else markReplaced(sidecar.instance, successor);
    }
  }

  /**
   * Whether the other replicas may be notified that this sidecar is dead. The sidecar's successor inherits its fallback
   * allowances. So the result is false while the successor is disconnected from any member that still lists the old
   * instance.
   */
  #mayNotify({ sidecar, listedBy }: KnownSidecar, successors: readonly KnownSidecar[]): boolean {
    const { register, isMember } = this.#options;
    const members = listedBy.filter(isMember);
    // `successors` lacks one that has disconnected again, or that the mirror does not show yet.
    const connected = new Set(successors.map((each) => each.sidecar.instance));
    if (members.length > 0 && register.replacedBy(sidecar).some((each) => !connected.has(each))) return false;
    return successors.every(({ connectedTo }) => members.every((member) => connectedTo.includes(member)));
  }
}
