// Serves `flyball forget`: resolves a name to one sidecar instance, and declares it dead to all replicas through the
// store.

import type { ClockReading } from '../../lib/runtime/clock.ts';
import type { Store } from '../store/store.ts';
import { type KnownSidecar, toKnownSidecars } from './known-sidecar.ts';
import { forgottenKey, readRegisters } from './register-layout.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';

/** The sidecar to forget. */
export type ForgetRequest = {
  /** The sidecar's name, as NAMESPACE/NAME. */
  readonly sidecar: string;
  /** The instance id. Required if several instances have the same name. */
  readonly instance: string | undefined;
};

/** A sidecar instance, with the fields that help users distinguish instances with the same name. */
export type SidecarRun = Pick<SidecarIdentity, 'instance' | 'agent' | 'place'> &
  Pick<KnownSidecar, 'connectedTo' | 'silentMs'>;

/**
 * - forgotten: the sidecar's leases were released.
 * - connected: the sidecar is alive, and nothing was done.
 * - several: the request must name an instance.
 * - unknown: no sidecar has this name or instance.
 */
export type ForgetReply = {
  readonly outcome: 'forgotten' | 'connected' | 'several' | 'unknown';
  /** The matching instance, or all instances of that name if no single one matches. */
  readonly sidecars: readonly SidecarRun[];
};

/**
 * Declares a sidecar dead.
 *
 * @throws If the store operation fails, in which case the declaration may still have been stored.
 */
export async function forgetSidecar(
  store: Pick<Store, 'read' | 'write'>,
  { sidecar, instance }: ForgetRequest,
  isMember: (replica: string) => boolean,
  { wallMs }: Pick<ClockReading, 'wallMs'>,
): Promise<ForgetReply> {
  const known = toKnownSidecars(await readRegisters(store), isMember, wallMs)
    .filter((each) => nameOf(each.sidecar) === sidecar)
    .map(toRun);
  const meant = known.filter((each) => instance === undefined || each.instance === instance);
  const [one] = meant;
  if (one === undefined) return { outcome: 'unknown', sidecars: known };
  if (meant.length > 1) return { outcome: 'several', sidecars: meant };
  if (one.connectedTo.length > 0) return { outcome: 'connected', sidecars: meant };
  await store.write([], [{ kind: 'put', key: forgottenKey(one.instance), value: '' }]);
  return { outcome: 'forgotten', sidecars: meant };
}

function toRun({ sidecar: { instance, agent, place }, connectedTo, silentMs }: KnownSidecar): SidecarRun {
  return { instance, agent, place, connectedTo, silentMs };
}
