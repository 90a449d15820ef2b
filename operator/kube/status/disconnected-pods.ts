// Finds the pods whose sidecar has been connected to no replica for a long time. Such a sidecar still lists its last
// revision in the registers, but neither a stop nor a change of a policy reaches it.

import { toKnownSidecars } from '../../sidecars/known-sidecar.ts';
import type { Registers } from '../../sidecars/register-layout.ts';

/** Longer than a sidecar's reconnection backoff, so that a rollout of the control plane does not change the status. */
export const DISCONNECTED_AFTER_MS = 30_000;

/** `nextAtMs` is the wall-clock time at which the result changes unless the registers do; Infinity for never. */
export type DisconnectedPods = { readonly podUids: ReadonlySet<string>; readonly nextAtMs: number };

/** `members` are the names of the running replicas. */
export function findDisconnected(
  registers: Registers,
  members: ReadonlySet<string>,
  wallMs: number,
): DisconnectedPods {
  // After a restart, a pod's dead sidecar may be listed beside its successor.
  const shortestMs = new Map<string, number>();
  for (const { sidecar, silentMs = -1 } of toKnownSidecars(registers, (name) => members.has(name), wallMs))
    shortestMs.set(sidecar.podUid, Math.min(silentMs, shortestMs.get(sidecar.podUid) ?? silentMs));
  const podUids = new Set<string>();
  let nextAtMs = Number.POSITIVE_INFINITY;
  for (const [uid, silentMs] of shortestMs) {
    if (silentMs >= DISCONNECTED_AFTER_MS) podUids.add(uid);
    else if (silentMs >= 0) nextAtMs = Math.min(nextAtMs, wallMs + DISCONNECTED_AFTER_MS - silentMs);
  }
  return { podUids, nextAtMs };
}
