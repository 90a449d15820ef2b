// The requests on a captured connection. Each becomes an ordinary exchange with the upstream that its host and path name.

import { malformed } from '../call/denials.ts';
import type { ForwardFrontEnd, ForwardPort } from '../http-proxy/forward-front-end.ts';
import { unknownRoute } from '../http-proxy/http-denials.ts';
import { fieldValue } from '../http1/fields.ts';
import type { Messages } from '../http1/request-handler.ts';
import { OTHER_SERVICE, type Provider } from '../protocol/providers.ts';
import { parseTarget } from '../upstream/target.ts';
import type { CapturedHosts } from './captured-hosts.ts';
import { type PassingPort, passOn } from './passed-request.ts';

/** Who takes the calls among the requests. */
export type CapturedCalls = PassingPort & Pick<ForwardPort, 'serve'>;

const NOT_CAPTURED = unknownRoute(
  'The Host header names no host that this sidecar captures: send the name that you connect to, or use --capture off.',
);

/** A server might read such a path as another one, which may be a model's or a named upstream's. */
const AMBIGUOUS = /^[^/]|\/\/|\\|(?:^|\/|%2f)(?:\.|%2e){1,2}(?:$|[/;]|%2f)|%(?:[46][1-9a-f]|[57][\da]|3\d)/i;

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

  serve(messages: Messages, port: CapturedCalls): boolean {
    const { method, target: url, fields } = messages.request;
    const host = this.#hosts.find(this.#scheme, fieldValue(fields, 'host') ?? '');
    if (host === undefined) {
      port.deny(messages, NOT_CAPTURED);
      return true;
    }
    const [path = ''] = url.split('?', 1);
    const place = host.find(method, path);
    if (place === undefined) {
      if (AMBIGUOUS.test(path)) port.deny(messages, malformed('The path can be read in several ways.'));
      else passOn(messages, host.whole, port);
      return true;
    }
    const { upstream, rest } = place;
    const target = parseTarget(
      this.#providers,
      method,
      `/upstream/${upstream.name}${rest}${url.slice(path.length)}`,
    );
    if (target.kind !== 'upstream') {
      port.deny(messages, malformed(target.kind === 'invalid' ? target.problem : 'The path is empty.'));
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
      { ...target, ...sent, isAbsolute: true },
      isForHttp2 ? host.overHttp2(upstream) : upstream,
    );
    return true;
  }
}
