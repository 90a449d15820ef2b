// Names the route of a denied request. A path can contain keys and ids, so only its plain words are kept.

import type { Call } from '../call/call.ts';
import type { Reason } from './denial.ts';

const ROUTE_REASONS: ReadonlySet<Reason> = new Set<Reason>([
  'ROUTE_NOT_METERED',
  'CALL_NOT_READABLE',
  'ROUTE_NOT_ALLOWED',
  'UNKNOWN_ROUTE',
  'UPGRADE_NOT_FORWARDED',
]);

/** An API version, or up to four words in lower or camel case. */
const PLAIN = /^(?:v\d[a-z\d]{0,7}|(?:[a-z]{1,15}(?:[A-Z][a-z]{2,14}){0,3}(?:[_.:-](?=[a-z])|$)){0,4})$/;
const MAX_SEGMENT = 40;
const MAX_SEGMENTS = 8;

/**
 * Returns the method and path of a call that was denied because of its route, such as `POST /v1/datalake/events`.
 * Each segment that is not plain words becomes `*`. Undefined for other reasons, or without a path.
 */
export function deniedRouteOf(
  { method, path }: Pick<Call, 'method' | 'path'>,
  reason: Reason,
): string | undefined {
  if (!ROUTE_REASONS.has(reason) || !path.startsWith('/')) return undefined;
  const segments = path.split('/', MAX_SEGMENTS + 2).map((segment, at) => {
    if (at > MAX_SEGMENTS) return '...';
    return segment.length <= MAX_SEGMENT && PLAIN.test(segment) ? segment : '*';
  });
  return `${/^[A-Z]{1,10}$/.test(method) ? method : '*'} ${segments.join('/')}`;
}
