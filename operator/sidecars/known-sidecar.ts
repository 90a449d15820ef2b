// Merges the registers of all replicas into one record for each sidecar instance.

import type { RegisteredSidecar, Registers } from './register-layout.ts';

/** A sidecar instance, merged from the registers of all replicas. */
export type KnownSidecar = {
  readonly sidecar: RegisteredSidecar;
  /** The replicas whose register lists the sidecar, including replicas that have left. */
  readonly listedBy: readonly string[];
  /** The members that the sidecar is connected to. */
  readonly connectedTo: readonly string[];
  /**
   * The time since the sidecar was last seen. Undefined while it is connected, or if all replicas that tracked it have
   * left.
   */
  readonly silentMs: number | undefined;
};

/** Returns one record for each instance. */
export function toKnownSidecars(
  registers: Registers,
  isMember: (replica: string) => boolean,
  wallMs: number,
): readonly KnownSidecar[] {
  const known = new Map<string, Sightings>();
  for (const [replica, sidecars] of registers) {
    for (const { lastSeenAtMs, ...sidecar } of sidecars) {
      const seen = known.getOrInsert(sidecar.instance, {
        sidecar,
        listedBy: [],
        connectedTo: [],
        lastAtMs: 0,
      });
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
  /** When the sidecar was last seen, in Unix milliseconds; 0 if no replica has seen it disconnect. */
  lastAtMs: number;
};
