// The user id of an injected sidecar. OpenShift allows only the ids of a range that it assigns to each namespace.

import type { LabelSet } from '../../core/policy/value/selector.ts';
import type { PodSpec } from './pod.ts';

/** `FIRST/COUNT` or `FIRST-LAST`. The chart's enforcement policy also uses this annotation. */
const RANGE_ANNOTATION = 'openshift.io/sa.scc.uid-range';

const MAX_UID = 2 ** 31 - 1;

/** The highest UID available to a pod in its own user namespace. */
const MAX_MAPPED_UID = 65_535;

/** The inclusive range of UIDs that pods in a namespace may use. */
export type UidRange = { readonly first: number; readonly last: number };

/** The range in the annotations of a namespace. Returns undefined if it is missing, or if OpenShift would reject it. */
export function readUidRange(annotations: LabelSet | undefined): UidRange | undefined {
  const [, start, separator, end] = /^(\d+)([/-])(\d+)$/.exec(annotations?.[RANGE_ANNOTATION] ?? '') ?? [];
  const first = Number(start);
  const last = separator === '/' ? first + Number(end) - 1 : Number(end);
  return first <= last && last > 0 && last <= MAX_UID ? { first, last } : undefined;
}

/**
 * Returns the second-to-last UID of the range, or `configured` if there is no usable range. The first UID is avoided
 * because OpenShift gives it to the agent's containers. The last is avoided because Istio gives it to its proxy, and
 * does not intercept traffic from it.
 */
export function chooseSidecarUid(
  { hostUsers }: Pick<PodSpec, 'hostUsers'>,
  range: UidRange | undefined,
  configured: number,
): number {
  if (range === undefined) return configured;
  const uid = range.last - 1 > range.first ? range.last - 1 : range.last;
  return hostUsers === false && uid > MAX_MAPPED_UID ? configured : uid;
}
