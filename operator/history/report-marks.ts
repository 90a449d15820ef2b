// Deduplicates usage reports. A sidecar numbers its reports, and their first copies are always stored in that order.

import { hash } from 'node:crypto';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { equalShare } from '../../core/history/coarse-sums.ts';
import { MAX_AGE_MS } from '../../lib/wire/usage-message.ts';
import type { SidecarIdentity } from '../sidecars/sidecar-hello.ts';

/**
 * The high-water mark of each sidecar, keyed by `senderOf`. A mark holds the number of the last counted report, and the
 * hour when it was stored (counted from 1970). The least recently seen sidecar comes first.
 */
export type Marks = Map<string, readonly [seq: number, hour: number]>;

export const MAX_MARKS = 20_000;

const NAMESPACE_LENGTH = 6;

/** The id of one run of a sidecar. Ids never collide across namespaces. */
export function senderOf({ namespace, instance }: Pick<SidecarIdentity, 'namespace' | 'instance'>): string {
  const digest = (text: string, length: number): string => hash('sha256', text, 'base64url').slice(0, length);
  return digest(namespace, NAMESPACE_LENGTH) + digest(`${namespace}\n${instance}`, 12);
}

/** Records the report as seen. Returns false if it is a duplicate. */
export function mark(marks: Marks, sender: string, seq: number, atMs: number): boolean {
  const [last = 0] = marks.get(sender) ?? [];
  marks.delete(sender);
  marks.set(sender, [Math.max(seq, last), Math.floor(atMs / HOUR_MS)]);
  return seq > last;
}

/**
 * Returns the high-water marks to retain, which are those from the last week. If there are too many, only the newest in
 * each namespace are kept.
 */
export function toRetainedMarks(marks: Marks, wallMs: number): Marks {
  const recent = [...marks].filter(([, [, hour]]) => (hour + 1) * HOUR_MS > wallMs - MAX_AGE_MS);
  const namespaces = [...Map.groupBy(recent, ([sender]) => sender.slice(0, NAMESPACE_LENGTH)).values()];
  const share = equalShare(
    namespaces.map(({ length }) => length),
    MAX_MARKS,
  );
  return new Map(namespaces.flatMap((own) => own.slice(-share)).slice(-MAX_MARKS));
}
