// What a sidecar sees of the traffic of its pod, as plain data and as a message.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type {
  PodTraffic as PodTrafficMessage,
  PodTrafficSchema,
} from '../proto/gen/flyball/v1/control_service_pb.ts';
import { toPrintable } from '../runtime/printable.ts';
import { readWhole } from './field.ts';

/** A sighting is reported until its connections have not been seen for so long. */
export const PAST_MEMORY_MS = 600_000;

/** A connection to an upstream that is not the sidecar's. */
export type Sighting = {
  readonly upstream: string;
  /** With its port. */
  readonly address: string;
};

/** Times are in milliseconds since 1970, by the clock of the sidecar. */
export type PodTraffic = {
  /** Larger with every change. */
  readonly changedAtMs: number;
  /** Nobody but the upstream is at that address. */
  readonly past?: Sighting;
  /** Other sites may be at that address too. */
  readonly mayGoPast?: Sighting;
  /** When the sidecar first started in the pod; left out once a call has come to it. */
  readonly unusedSinceMs?: number;
};

/** Characters of a name or an address: they are stored in etcd for every sidecar. */
const MAX_TEXT = 64;

export function toTrafficMessage({
  changedAtMs,
  unusedSinceMs = 0,
  ...sightings
}: PodTraffic): MessageInitShape<typeof PodTrafficSchema> {
  return { ...sightings, changedAtMs: BigInt(changedAtMs), unusedSinceMs: BigInt(unusedSinceMs) };
}

/** Throws a Problem (INVALID) that names the wrong field. */
export function readTraffic(message: PodTrafficMessage): PodTraffic {
  const { past, mayGoPast } = message;
  const unusedSinceMs = readWhole('pod_traffic.unused_since_ms', message.unusedSinceMs);
  return {
    changedAtMs: readWhole('pod_traffic.changed_at_ms', message.changedAtMs),
    ...(past && { past: readSighting(past) }),
    ...(mayGoPast && { mayGoPast: readSighting(mayGoPast) }),
    ...(unusedSinceMs > 0 && { unusedSinceMs }),
  };
}

function readSighting({ upstream, address }: Sighting): Sighting {
  return { upstream: toPrintable(upstream, MAX_TEXT), address: toPrintable(address, MAX_TEXT) };
}
