// The traffic that a sidecar sees in its pod, as plain data and as a protobuf message.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type {
  PodTraffic as PodTrafficMessage,
  PodTrafficSchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { toPrintable } from '../runtime/printable.ts';
import { readInteger } from './field.ts';

/** A bypass is no longer reported once no bypassing connection has been seen for this long. */
export const BYPASS_MEMORY_MS = 600_000;

/** A connection to an upstream that bypasses the sidecar. */
export type BypassConnection = {
  readonly upstream: string;
  /** The address, including the port. */
  readonly address: string;
};

/** The traffic that a sidecar has observed. Times are Unix milliseconds on the sidecar's clock. */
export type PodTraffic = {
  /** The time of the last change. It increases with every change. */
  readonly changedAtMs: number;
  /** A definite bypass: only the upstream is at that address. */
  readonly past?: BypassConnection;
  /** A possible bypass: other sites may share that address. */
  readonly mayGoPast?: BypassConnection;
  /** When the sidecar first started in the pod. Omitted once it has received a call. */
  readonly unusedSinceMs?: number;
  /** Set if the pod can reach a port that its fence forbids. */
  readonly isFenceOpen?: true;
};

/** Maximum length of a name or an address. Both are stored in etcd for every sidecar. */
const MAX_TEXT = 64;

export function toTrafficMessage({
  changedAtMs,
  unusedSinceMs = 0,
  ...sightings
}: PodTraffic): MessageInitShape<typeof PodTrafficSchema> {
  return { ...sightings, changedAtMs: BigInt(changedAtMs), unusedSinceMs: BigInt(unusedSinceMs) };
}

/**
 * Decodes a traffic report.
 *
 * @throws Problem (INVALID) that names the invalid field.
 */
export function readTraffic(message: PodTrafficMessage): PodTraffic {
  const { past, mayGoPast } = message;
  const unusedSinceMs = readInteger('pod_traffic.unused_since_ms', message.unusedSinceMs);
  return {
    changedAtMs: readInteger('pod_traffic.changed_at_ms', message.changedAtMs),
    ...(past && { past: readBypassConnection(past) }),
    ...(mayGoPast && { mayGoPast: readBypassConnection(mayGoPast) }),
    ...(unusedSinceMs > 0 && { unusedSinceMs }),
    ...(message.isFenceOpen && { isFenceOpen: true }),
  };
}

function readBypassConnection({ upstream, address }: BypassConnection): BypassConnection {
  return { upstream: toPrintable(upstream, MAX_TEXT), address: toPrintable(address, MAX_TEXT) };
}
