// The advice for calls that bypass a sidecar. The sidecar's log, the status of a policy and the doctor all give it.

import { PROVIDER_NAMES } from '../../core/providers/names.ts';
import type { BypassConnection } from '../wire/pod-traffic.ts';
import { DATABASES_PAGE } from './databases-page.ts';

/**
 * Says how to fix a bypass. `overHttp` is the fix for an upstream that uses HTTP. A report has only an address,
 * which does not tell the protocol of a tool server.
 */
export function toBypassFix({ upstream }: BypassConnection, overHttp: string): string {
  if (PROVIDER_NAMES.includes(upstream)) return overHttp;
  const otherwise = `remove ${upstream} from the annotation flyball.dev/upstreams, because Flyball does not read database protocols, and limit the tool that sends the queries instead (${DATABASES_PAGE})`;
  return `if ${upstream} uses HTTP, ${overHttp}; otherwise ${otherwise}`;
}
