// What a member may request. Only listed routes are served, so a new route of the sidecar is local until it is added.

import type { Denial } from '../../core/denial/denial.ts';
import { malformed } from '../../sidecar/call/denials.ts';
import { unknownRoute } from '../../sidecar/http-proxy/http-denials.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { parseTarget } from '../../sidecar/upstream/target.ts';

export type MemberRoute =
  /** The sidecar serves it, and keeps users apart. */
  | { readonly kind: 'passed'; readonly agent: string | undefined }
  /** The sidecar would show the data of other users, so the gate serves these. */
  | { readonly kind: 'usage'; readonly agent: string | undefined }
  | { readonly kind: 'decision'; readonly id: string }
  | { readonly kind: 'denied'; readonly denial: Denial };

const PASSED = /^\/v1\/(?:about$|limits$|(?:tasks|reservations)(?:\/|$)|mcp\/|redirects\/)/;
const DECISION = /^\/v1\/decisions\/(.*)/;

const LOCAL = unknownRoute(
  'A team server serves other machines only calls, and their own /v1/limits, /v1/usage, /v1/tasks and /v1/decisions/ID.',
);

export function memberRouteOf(method: string, url: string): MemberRoute {
  const target = parseTarget(PROVIDERS, method, url);
  if (target.kind === 'invalid') return { kind: 'denied', denial: malformed(target.problem) };
  const { agent, path } = target;
  if (target.kind === 'upstream' || PASSED.test(path)) return { kind: 'passed', agent };
  const [, id] = DECISION.exec(path) ?? [];
  if (method === 'GET' && id !== undefined) return { kind: 'decision', id };
  return method === 'GET' && path === '/v1/usage'
    ? { kind: 'usage', agent }
    : { kind: 'denied', denial: LOCAL };
}
