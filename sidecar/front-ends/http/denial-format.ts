// Chooses the error format for a request that is denied before its upstream is known, for example because of an
// incomplete base URL, a wrong Host header or a shutdown. The format matters because SDKs display only errors in their
// own API's format.

import type { Denial } from '../../../core/denial/denial.ts';
import { UNRECORDED } from '../../call/denials.ts';
import * as http from '../../protocol/http/denial-response.ts';
import type { HttpResponse, Protocol } from '../../protocol/protocol.ts';
import { routeOf } from '../../protocol/route.ts';
import type { Upstream } from '../../upstream/upstream.ts';

/**
 * Returns the function that renders the denial. `url` may be any string. The first match determines the format:
 * - the upstream that the path starts with (`/openai/...`, `/@agent/openai/...`, `/upstream/openai/...`)
 * - the API that has a model endpoint at this path (`POST /v1/messages`)
 * - otherwise, problem details (`application/problem+json`)
 */
export function denialFormatOf(
  upstreams: ReadonlyMap<string, Pick<Upstream, 'service'>>,
  method: string,
  url: string,
): Protocol['toDenialResponse'] {
  const path = url.split('?', 1)[0] ?? '';
  const [, name = '', below = ''] =
    /^(?:\/run\/[^/]*)?(?:\/@[^/]*)?(?:\/upstream)?\/([^/]*)(.*)/.exec(path) ?? [];
  const named = upstreams.get(name)?.service.protocol;
  if (named !== undefined)
    return (denial, context) => named.toDenialResponse(denial, { ...context, path: below });
  for (const { service } of upstreams.values()) {
    const { kind } = routeOf(service, method, path);
    if (kind === 'metered' || kind === 'lazy')
      return (denial, context) => service.protocol.toDenialResponse(denial, { ...context, path });
  }
  return http.toDenialResponse;
}

/**
 * Renders a denial for a relay in front of a sidecar. A relay records no decision, so the response has no decision id.
 */
export function toRelayDenial(
  upstreams: ReadonlyMap<string, Pick<Upstream, 'service'>>,
  method: string,
  url: string,
  denial: Denial,
): HttpResponse {
  const render = denialFormatOf(upstreams, method, url);
  const response = render(denial, { ...UNRECORDED, wallClockMs: Date.now() });
  return { ...response, headers: response.headers.filter(([name]) => name !== 'flyball-decision') };
}
