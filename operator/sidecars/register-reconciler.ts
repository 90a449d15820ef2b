// Reconciles the register of one replica with those of all others. A sidecar that is cut off lives on its part for as long as that lasts,
// so every replica remembers it, whichever has seen it; and a death that one replica knows of reaches the others.

import type { Clock } from '../../runtime/clock.ts';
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
  /** The sidecar is dead for certain. */
  bury(instance: string): void;
};

/** See above. What is asynchronous rejects with the Problems of the store. */
export class RegisterReconciler {
  readonly #options: ReconcilerOptions;
  /** Instances that have ended, with when that became known or a register listed them last. */
  readonly #ended = new Map<string, number>();

  constructor(options: ReconcilerOptions) {
    this.#options = options;
  }

  /** This replica has seen that the sidecar shut down, or that it is dead. */
  ended(instance: string): void {
    this.#ended.set(instance, this.#options.clock.nowMs());
  }

  /**
   * Instances that may hold something of an earlier owner. All are in the register of this replica afterwards, so whatever ends a sidecar
   * there also ends the wait for it.
   */
  async expected(): Promise<ReadonlySet<string>> {
    const known = await this.#read();
    this.#adopt(known);
    const instances = known.map(({ sidecar }) => sidecar.instance);
    return new Set(instances.filter((instance) => this.#options.register.has(instance)));
  }

  /** Adopts the sidecars that no member is connected to, and notifies all replicas of ends that they have missed. Call it every few seconds. */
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
    const { register, bury } = this.#options;
    for (const { sidecar, connectedTo, silentMs = 0 } of known) {
      if (this.#ended.has(sidecar.instance) || silentMs > MISSED_MS) continue;
      if (connectedTo.length === 0 && register.isOutlived(sidecar)) bury(sidecar.instance);
      else register.adopt(sidecar, silentMs);
    }
  }

  /** Not while its next run is cut off from a member that lists it: that run lives on the parts which it has kept. */
  #mayNotify({ sidecar, listedBy }: KnownSidecar, known: readonly KnownSidecar[]): boolean {
    const members = listedBy.filter(this.#options.isMember);
    if (members.length === 0) return true;
    return known
      .filter((each) => each.connectedTo.length > 0 && nameOf(each.sidecar) === nameOf(sidecar))
      .every(({ connectedTo }) => members.every((member) => connectedTo.includes(member)));
  }
}
