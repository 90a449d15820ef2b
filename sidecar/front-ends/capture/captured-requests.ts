// The requests on a captured connection. Each becomes an ordinary exchange with the upstream that its host and path name.

import { malformed } from '../../call/denials.ts';
import { OTHER_SERVICE, type Provider } from '../../protocol/providers.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { parseTarget } from '../../upstream/target.ts';
import type { ForwardFrontEnd, ForwardPort } from '../http/forward-front-end.ts';
import { unknownRoute } from '../http/http-denials.ts';
import type { CapturedHosts } from './captured-hosts.ts';
import { type PassingPort, passOn } from './passed-request.ts';

/** Who takes the calls among the requests. */
export type CapturedCalls = PassingPort & Pick<ForwardPort, 'serve'>;

/** The target of a plain request to a proxy: its authority, and the rest. */
export const FOR_PROXY = /^http:\/\/([^/?]*)(.*)$/i;

const NOT_CAPTURED = unknownRoute(
  'The Host header names no host that this sidecar captures: send the name that you connect to, or use --capture off.',
);

/** A server might read such a path as another one, which may be a model's or a named upstream's. */
const AMBIGUOUS = /^[^/]|\\|(?:^|\/|%2f)(?:\.|%2e){1,2}(?:$|[/;]|%2f)|%(?:[46][1-9a-f]|[57][\da]|3\d)/i;

/** Serves the connections that clients have made with this scheme. */
export class CapturedRequests implements ForwardFrontEnd {
  readonly #scheme: 'http' | 'https';
  readonly #hosts: CapturedHosts;
  readonly #providers: readonly Provider[];

  constructor(scheme: 'http' | 'https', hosts: CapturedHosts, providers: readonly Provider[]) {
    this.#scheme = scheme;
    this.#hosts = hosts;
    this.#providers = providers;
  }

  serve(given: Messages, port: CapturedCalls): boolean {
    const [authority, messages] = toOriginForm(given);
    const host = this.#hosts.find(this.#scheme, authority);
    if (host === undefined) {
      port.deny(messages, NOT_CAPTURED);
      return true;
    }
    const { method, target, fields } = messages.request;
    // A base URL that ends in a slash doubles it in some SDKs, and providers accept that.
    const url = target.replace(/^[^?]*/, (written) => written.replaceAll(/\/+/g, '/'));
    const [path = ''] = url.split('?', 1);
    const place = host.find(method, path);
    if (place === undefined) {
      if (AMBIGUOUS.test(path)) port.deny(messages, malformed('The path can be read in several ways.'));
      else passOn(messages, host.whole, port);
      return true;
    }
    const { upstream, rest } = place;
    const parsed = parseTarget(
      this.#providers,
      method,
      `/upstream/${upstream.name}${rest}${url.slice(path.length)}`,
    );
    if (parsed.kind !== 'upstream') {
      port.deny(messages, malformed(parsed.kind === 'invalid' ? parsed.problem : 'The path is empty.'));
      return true;
    }
    const sent =
      upstream.service === OTHER_SERVICE
        ? ({ below: 'origin', pathAndQuery: url } as const)
        : ({ below: 'root' } as const);
    const isForHttp2 =
      upstream.service.isSigned && fieldValue(fields, 'authorization')?.includes(':authority');
    port.serve(
      messages,
      { ...parsed, ...sent, isAbsolute: true },
      isForHttp2 ? host.overHttp2(upstream) : upstream,
    );
    return true;
  }
}

/** The authority that a request names, and the request as that host would get it. It may be written for a proxy. */
function toOriginForm(messages: Messages): readonly [string, Messages] {
  const { request, response } = messages;
  const [, authority, rest] = FOR_PROXY.exec(request.target) ?? [];
  if (authority === undefined) return [fieldValue(request.fields, 'host') ?? '', messages];
  // The next request to the proxy may be for any host.
  response.keepsAlive = false;
  return [authority, { ...messages, request: { ...request, target: rest || '/' } }];
}
