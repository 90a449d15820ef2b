// Reconciles the sidecar register of one replica with those of the others.
//
// A disconnected sidecar keeps using its fallback allowance, so every replica must remember it. And when one replica
// knows that a sidecar is dead, the others must learn it.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Store } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import { type KnownSidecar, toKnownSidecars } from './known-sidecar.ts';
import { forgottenKey, MISSED_MS, REMEMBERED_MS, readRegisters } from './register-layout.ts';
import { nameOf } from './sidecar-hello.ts';
import type { SidecarRegister } from './sidecar-register.ts';

export type ReconcilerOptions = {
  readonly store: Pick<Store, 'read' | 'write'>;
  readonly clock: Clock;
  readonly register: SidecarRegister;
  isMember(replica: string): boolean;
  /** Called for a sidecar that is certainly dead. */
  markDead(instance: string): void;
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
  async expected(): Promise<ReadonlySet<string>> {
    const known = await this.#read();
    this.#adopt(known);
    const instances = known.map(({ sidecar }) => sidecar.instance);
    return new Set(instances.filter((instance) => this.#options.register.has(instance)));
  }

  /**
   * Adopts the sidecars that are not connected to any member. Also notifies all replicas of dead sidecars that they
   * have missed. Call it every few seconds.
   */
  async reconcile(): Promise<void> {
    const known = await this.#read();
    const unconnected = known.filter(({ connectedTo }) => connectedTo.length === 0);
    this.#adopt(unconnected);
    const { store, register, clock } = this.#options;
    const ended = unconnected.filter(
      ({ sidecar: { instance } }) => this.#ended.has(instance) && !register.has(instance),
    );
    for (const { sidecar } of ended) this.ended(sidecar.instance);
    for (const [instance, atMs] of this.#ended)
      if (clock.nowMs() - atMs > REMEMBERED_MS) this.#ended.delete(instance);
    const notices = ended
      .filter((each) => this.#mayNotify(each, known))
      .map(({ sidecar }) => ({ kind: 'put', key: forgottenKey(sidecar.instance), value: '' }) as const);
    for (const part of toWriteParts(notices)) await store.write([], part);
  }

  async #read(): Promise<readonly KnownSidecar[]> {
    const { store, clock, isMember } = this.#options;
    return toKnownSidecars(await readRegisters(store), isMember, clock.wallMs());
  }

  #adopt(known: readonly KnownSidecar[]): void {
    const { register, markDead } = this.#options;
    for (const { sidecar, connectedTo, silentMs = 0 } of known) {
      if (this.#ended.has(sidecar.instance) || silentMs > MISSED_MS) continue;
      if (connectedTo.length === 0 && register.isReplaced(sidecar)) markDead(sidecar.instance);
      else register.adopt(sidecar, silentMs);
    }
  }

  /**
   * Whether the other replicas may be notified that this sidecar is dead. The sidecar's successor inherits its fallback
   * allowances. So the result is false while the successor is disconnected from any member that still lists the old
   * instance.
   */
  #mayNotify({ sidecar, listedBy }: KnownSidecar, known: readonly KnownSidecar[]): boolean {
    const members = listedBy.filter(this.#options.isMember);
    if (members.length === 0) return true;
    return known
      .filter((each) => each.connectedTo.length > 0 && nameOf(each.sidecar) === nameOf(sidecar))
      .every(({ connectedTo }) => members.every((member) => connectedTo.includes(member)));
  }
}
