// `flyball forget`, at the replica that is asked: finds out whom a name means, and tells all replicas through the store that this one is
// dead.

import type { ClockReading } from '../../runtime/clock.ts';
import type { Store } from '../store/store.ts';
import { type KnownSidecar, toKnownSidecars } from './known-sidecar.ts';
import { forgottenKey, readRegisters } from './register-layout.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';

/** Whom to forget. */
export type ForgetRequest = {
  /** NAMESPACE/NAME. */
  readonly sidecar: string;
  /** Which run of it; needed where several are known. */
  readonly instance: string | undefined;
};

/** One run of a sidecar, as people tell it from others of its name. */
export type SidecarRun = Pick<SidecarIdentity, 'instance' | 'agent' | 'place'> &
  Pick<KnownSidecar, 'connectedTo' | 'silentMs'>;

/**
 * forgotten: what it held is free. connected: it lives, and nothing was done. several: the request must say which. unknown: there is
 * none of this name, or instance.
 */
export type ForgetReply = {
  readonly outcome: 'forgotten' | 'connected' | 'several' | 'unknown';
  /** The one that is meant, or all of the name where that is not clear. */
  readonly sidecars: readonly SidecarRun[];
};

/** Rejects with the Problems of the store; then it may have happened. */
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
