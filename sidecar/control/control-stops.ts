// The stops that the control plane sends to a sidecar. Their revision never decreases, and they persist across
// restarts. The sidecar reports them when it connects, so that a restored control plane can recover them.

import { parseStopList, type StopList } from '../../core/stops/stop-list.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { CachedSnapshot, SnapshotFormat } from '../../lib/state-file/cached-snapshot.ts';
import { STOPS_FILE } from './state/saved-policies.ts';

/**
 * Maximum size of the reported list of stops. A longer list is omitted, because a replica would reject the entire hello
 * message.
 */
const MAX_REPORT_BYTES = 2 ** 18;

/** `text` is the list as it was received. */
export type ReceivedStops = StopList & { readonly text: string };

export const SAVED_STOPS: SnapshotFormat<ReceivedStops> = {
  file: STOPS_FILE,
  what: 'stops',
  parse: parseStops,
  format: ({ text }) => text,
};

/**
 * Applies a replica's list of stops, if it is newer. Returns the revision of the active list.
 * @throws Problem (INVALID) if the text is not a list of stops.
 */
export function applyStops(stops: CachedSnapshot<ReceivedStops>, text: string): number {
  const [active, received] = [stops.value, parseStops(text)];
  if (active !== undefined && !isNewer(received, active)) return active.revision;
  stops.replace(received);
  return received.revision;
}

/** Returns `Hello.stops` for the active list. */
export function toStopsReport({ value }: CachedSnapshot<ReceivedStops>): string {
  return value === undefined || Buffer.byteLength(value.text) > MAX_REPORT_BYTES ? '' : value.text;
}

function isNewer({ revision, signatures = [] }: StopList, active: ReceivedStops): boolean {
  if (revision !== active.revision) return revision > active.revision;
  // The same list may be resent with an additional signature, for example during an upgrade.
  return signatures.some((signature) => !active.text.includes(signature));
}

function parseStops(text: string): ReceivedStops {
  const list = parseStopList(text);
  if (list === undefined) throw new Problem('INVALID', 'invalid list of stops');
  return { ...list, text };
}
