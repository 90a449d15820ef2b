// Where an upstream sends a client on to, the client would go past the limits, and without its key. So it is led back here, and what it
// asks then is the call that it made before, sent to the new place.

import { createHmac, randomBytes } from 'node:crypto';
import type { Log } from '../../runtime/log.ts';
import type { Endpoint } from '../protocol/protocol.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { AllowedRequest, ReadRequest } from './read-request.ts';

/** Places remembered; of more the one that was named longest ago is forgotten. Clients follow at once. */
const MAX_REDIRECTS = 1_000;

/** What the estimator takes a body for that was too large to be looked into: code throughout. */
const UNSCANNED = { proseBytes: 0, nonAsciiBytes: 0, messages: 1, media: 0, tools: 0 };

const PREFIX = '/v1/redirects/';

type RedirectingUpstream = Pick<Upstream, 'name' | 'origin' | 'paths'>;

/** A model call as it was allowed. */
export type SentModelCall = Pick<AllowedRequest, 'read' | 'result'>;

export type RedirectTarget = UpstreamTarget & {
  /** The model call that was redirected there. After 301 to 303 a client asks for its answer with GET, and does not send the body again. */
  readonly followed?: FollowedCall | undefined;
};

/** A model call without its body. */
export type FollowedCall = ReadRequest & { readonly endpoint: Endpoint };

export class Redirects {
  readonly #log: Pick<Log, 'warn'>;
  readonly #targets = new Map<string, RedirectTarget>();
  readonly #secret = randomBytes(32);
  readonly #warned = new Set<string>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  /** Where a path leads that came out of `lead`; undefined for any other. */
  find(path: string): RedirectTarget | undefined {
    return path.startsWith(PREFIX) ? this.#targets.get(path) : undefined;
  }

  /**
   * The `location` for the client of a redirected request. One within the origin of the upstream leads here, and is governed like
   * `target`. One to another host is left as it is: nothing that follows it is governed, which is logged once for each upstream.
   */
  lead(
    location: string,
    { name, origin, paths }: RedirectingUpstream,
    { followed: _, ...target }: RedirectTarget,
    sent?: SentModelCall,
  ): string {
    const from = origin + paths[target.below] + target.pathAndQuery;
    const url = URL.canParse(location, from) ? new URL(location, from) : undefined;
    if (url?.origin !== origin) {
      if (!this.#warned.has(name))
        this.#log.warn('an upstream sends clients to another host, where no limit holds', {
          upstream: name,
          origin: url?.origin ?? '',
        });
      this.#warned.add(name);
      return location;
    }
    const led: UpstreamTarget = { ...target, below: 'origin', pathAndQuery: url.pathname + url.search };
    // Equal redirects share a path, so that a burst of them does not push its own first ones out. A GET there cannot tell them
    // apart either: it is taken for the latest.
    const path = PREFIX + createHmac('sha256', this.#secret).update(JSON.stringify(led)).digest('hex');
    this.#targets.delete(path);
    if (this.#targets.size >= MAX_REDIRECTS) this.#targets.delete(this.#targets.keys().next().value ?? '');
    this.#targets.set(path, { ...led, followed: sent && toFollowed(sent) });
    return path;
  }
}

/** The call as it went out, with the cap that it was given. */
function toFollowed({ read, result }: SentModelCall): FollowedCall | undefined {
  const { facts, endpoint } = read;
  const { stream, background, usageSplice, body } = facts;
  const calls = facts.calls.map((call, at) => ({
    ...call,
    maxOutputTokens: result.allowed[at]?.outputCap ?? call.maxOutputTokens,
    features: call.features ?? { ...UNSCANNED, codeBytes: body?.length ?? 0 },
  }));
  return endpoint && { endpoint, facts: { calls, stream, background, usageSplice, body: undefined } };
}
