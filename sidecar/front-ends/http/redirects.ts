// Keeps redirected calls subject to limits. A client that followed an upstream's redirect directly would bypass the
// limits, and would drop its API key. The sidecar therefore rewrites the location to point to itself, and forwards the
// client's next request to the new location. It cannot do so for another origin, to which the client would not send its
// key. There, a redirected call fails, and only a sign-in or a download may proceed.

import { createHmac, randomBytes } from 'node:crypto';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { denial } from '../../call/denials.ts';
import type { Endpoint } from '../../protocol/protocol.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { AllowedRequest, ReadRequest } from './read-request.ts';

/** Maximum number of stored redirects; the oldest is evicted. Clients follow a redirect immediately. */
const MAX_REDIRECTS = 1_000;

/** The features that the estimator assumes for a body too large to scan: all of it is code. */
const UNSCANNED = { proseBytes: 0, nonAsciiBytes: 0, messages: 1, media: 0, tools: 0 };

export const REDIRECTS_PATH = '/v1/redirects/';

type RedirectingUpstream = Pick<Upstream, 'name' | 'origin' | 'paths'>;

/** A model call and the decision that allowed it. */
export type SentModelCall = Pick<AllowedRequest, 'read' | 'result'>;

export type RedirectTarget = UpstreamTarget & {
  /**
   * The model call that was redirected. It is stored because, after a 301 to 303, the client fetches the response with
   * GET and does not resend the body.
   */
  readonly followed?: RedirectedCall | undefined;
};

/** A model call without its body. */
export type RedirectedCall = ReadRequest & { readonly endpoint: Endpoint };

/** A request that an upstream has redirected. `kind` is `other` if it is neither a model call nor a tool call. */
export type RedirectedRequest = {
  readonly kind: 'model' | 'tool' | 'other';
  readonly method: string;
  readonly status: number;
  readonly location: string;
};

/**
 * What the client gets for a redirect.
 * - governed: a location at which its next request reaches the sidecar.
 * - leaving: the upstream's location, at which the sidecar does not see the next request.
 * - denied: an error.
 */
export type RedirectAnswer =
  | { readonly kind: 'governed' | 'leaving'; readonly location: string }
  | { readonly kind: 'denied'; readonly denial: Denial };

const OTHER_ORIGIN = denial(
  'UPSTREAM_FAILED',
  'UPSTREAM_BROKEN',
  "The upstream redirected the call to another origin, where Flyball cannot govern it: configure the upstream with the origin in the sidecar's log.",
);

/** The paths at which OAuth clients register, sign in, and get or revoke tokens. */
const SIGN_IN = /\/(?:(?:oauth2?|openid-connect)\/[\w/.-]+|authorize|login|token|register|revoke)\/?$/i;

export class Redirects {
  readonly #log: Pick<Log, 'warn'>;
  readonly #targets = new BoundedMap<RedirectTarget>(MAX_REDIRECTS);
  readonly #warned = new Set<string>();
  /** Created on the first redirect, so that a sidecar starts without node:crypto. */
  #secret: Buffer | undefined;

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  /** Returns the redirect target for a path that `answer` generated, or undefined for any other path. */
  find(path: string): RedirectTarget | undefined {
    return path.startsWith(REDIRECTS_PATH) ? this.#targets.get(path) : undefined;
  }

  /** Answers a redirect. Within the upstream's origin, the client's next request is governed like `target`. */
  answer(
    redirected: RedirectedRequest,
    { name, origin, paths }: RedirectingUpstream,
    { followed: _, ...target }: RedirectTarget,
    sent?: SentModelCall,
  ): RedirectAnswer {
    const { kind, location } = redirected;
    const url = URL.parse(location, origin + paths[target.below] + target.pathAndQuery);
    // A client of the forward proxy follows through the proxy. At another host, that reads no model call.
    if (target.isAbsolute && (url?.origin === origin || kind !== 'model'))
      return { kind: 'governed', location };
    if (url?.origin !== origin) {
      if (!isCallRepeated(redirected, target.path)) return { kind: 'leaving', location };
      if (!this.#warned.has(name))
        this.#log.warn(
          'an upstream redirects calls to another origin, so they fail: configure that origin instead',
          {
            upstream: name,
            origin: url?.origin ?? '',
          },
        );
      this.#warned.add(name);
      return { kind: 'denied', denial: OTHER_ORIGIN };
    }
    const rewritten: UpstreamTarget = { ...target, below: 'origin', pathAndQuery: url.pathname + url.search };
    this.#secret ??= randomBytes(32);
    // Identical redirects share one path, so that a burst of them does not evict earlier entries of the same burst. A
    // GET on that path is attributed to the latest redirect.
    const path =
      REDIRECTS_PATH + createHmac('sha256', this.#secret).update(JSON.stringify(rewritten)).digest('hex');
    this.#targets.setNewest(path, { ...rewritten, followed: sent && toFollowed(sent) });
    return { kind: 'governed', location: path };
  }
}

/** Whether the client would make its call at the new location, instead of downloading a result or signing in there. */
function isCallRepeated({ kind, method, status }: RedirectedRequest, path: string): boolean {
  if (kind !== 'tool') return kind === 'model';
  // Clients change a POST into a GET after 301 and 302, and any method after 303.
  const keepsMethod = status === 307 || status === 308 || (status !== 303 && method !== 'POST');
  return keepsMethod && !['GET', 'HEAD', 'OPTIONS'].includes(method) && !SIGN_IN.test(path);
}

/** Returns the call as it was sent upstream, including any output cap that was applied. */
function toFollowed({ read, result }: SentModelCall): RedirectedCall | undefined {
  const { facts, endpoint } = read;
  const { stream, background, usageSplice, body } = facts;
  const calls = facts.calls.map((call, at) => ({
    ...call,
    maxOutputTokens: result.allowed[at]?.decided.outputCap ?? call.maxOutputTokens,
    features: call.features ?? { ...UNSCANNED, codeBytes: body?.length ?? 0 },
  }));
  return endpoint && { endpoint, facts: { calls, stream, background, usageSplice, body: undefined } };
}
