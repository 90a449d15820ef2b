// One run of a sidecar, as the registers of all replicas together know it.

import type { RegisteredSidecar, Registers } from './register-layout.ts';

/** See above. */
export type KnownSidecar = {
  readonly sidecar: RegisteredSidecar;
  /** Replicas that have it in their register, be they members or gone. */
  readonly listedBy: readonly string[];
  /** Members that it is connected to. */
  readonly connectedTo: readonly string[];
  /** Since it was connected; undefined while it is, and where the replicas that could tell are gone. */
  readonly silentMs: number | undefined;
};

/** Each instance once. */
export function toKnownSidecars(
  registers: Registers,
  isMember: (replica: string) => boolean,
  wallMs: number,
): readonly KnownSidecar[] {
  const known = new Map<string, Sightings>();
  for (const [replica, sidecars] of registers) {
    for (const { lastSeenAtMs, ...sidecar } of sidecars) {
      const seen = known.get(sidecar.instance) ?? { sidecar, listedBy: [], connectedTo: [], lastAtMs: 0 };
      known.set(sidecar.instance, seen);
      seen.listedBy.push(replica);
      if (lastSeenAtMs !== undefined) seen.lastAtMs = Math.max(seen.lastAtMs, lastSeenAtMs);
      else if (isMember(replica)) seen.connectedTo.push(replica);
    }
  }
  return [...known.values()].map(({ lastAtMs, ...seen }) => ({
    ...seen,
    silentMs: seen.connectedTo.length === 0 && lastAtMs > 0 ? Math.max(0, wallMs - lastAtMs) : undefined,
  }));
}

type Sightings = {
  readonly sidecar: RegisteredSidecar;
  readonly listedBy: string[];
  readonly connectedTo: string[];
  /** In milliseconds since 1970; 0 where no replica has seen it go. */
  lastAtMs: number;
};
