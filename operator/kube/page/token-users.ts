// Whose token it is, by TokenReview. Whoever reaches the page can send tokens, so reviews that find nobody are rationed.

import { hash } from 'node:crypto';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { Problem } from '../../../runtime/problem.ts';
import type { ApiClient } from '../api/api-client.ts';
import { ResponseCache } from '../api/response-cache.ts';
import { type ClusterUser, readClusterUser } from './cluster-user.ts';

const REMEMBERED_MS = 30_000;
const MAX_REMEMBERED = 2_000;

/** So many reviews may find nobody at once, and then one more in each span. */
const MAX_MISSES = 20;
const MISS_EVERY_MS = 500;

const POD_NAME = 'authentication.kubernetes.io/pod-name';

export class TokenUsers {
  readonly #client: Pick<ApiClient, 'send'>;
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** By digest of the token. */
  readonly #answers = new ResponseCache<ClusterUser | undefined>(REMEMBERED_MS, MAX_REMEMBERED);
  /** Digests of the tokens that were good at their last review, the oldest first: a flood of others does not sign their owners out. */
  readonly #good = new Set<string>();
  /** When the misses so far are paid for. */
  #paidMs = Number.NEGATIVE_INFINITY;

  constructor(client: Pick<ApiClient, 'send'>, clock: Pick<Clock, 'nowMs'>) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Rejects with a Problem: UNAUTHENTICATED, EXHAUSTED while too many tokens were wrong, or UNAVAILABLE. */
  async of(token: string): Promise<ClusterUser> {
    const digest = hash('sha256', token);
    const user = await this.#answers.get(digest, this.#clock.nowMs(), () => this.#rationed(token, digest));
    if (user !== undefined) return user;
    throw new Problem(
      'UNAUTHENTICATED',
      'The cluster does not take this token for that of a person: it is wrong, has expired, or belongs to a pod. Sign in with a new one.',
    );
  }

  /** Throws before there is a promise, so that what is turned away takes no room among the answers. */
  #rationed(token: string, digest: string): Promise<ClusterUser | undefined> {
    const priceMs = this.#good.has(digest) ? 0 : MISS_EVERY_MS;
    const nowMs = this.#clock.nowMs();
    const paidMs = Math.max(this.#paidMs, nowMs) + priceMs;
    if (priceMs > 0 && paidMs > nowMs + MAX_MISSES * MISS_EVERY_MS)
      throw new Problem('EXHAUSTED', 'Too many wrong tokens were sent. Try again soon, or open a link.');
    this.#paidMs = paidMs;
    return this.#review(token).then((user) => {
      this.#good.delete(digest);
      if (user === undefined) return undefined;
      this.#paidMs -= priceMs;
      const [oldest = ''] = this.#good.add(digest);
      if (this.#good.size > MAX_REMEMBERED) this.#good.delete(oldest);
      return user;
    });
  }

  /** Without audiences it must be a token for the API server itself. */
  async #review(token: string): Promise<ClusterUser | undefined> {
    const { status } = await this.#client
      .send({
        method: 'POST',
        path: '/apis/authentication.k8s.io/v1/tokenreviews',
        body: { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenReview', spec: { token } },
      })
      .catch((error: unknown) => {
        throw new Problem('UNAVAILABLE', 'The API server does not say whose token it is. Try again.', error);
      });
    const { authenticated, user } = mapOf(status);
    const found = authenticated === true ? readClusterUser(user) : undefined;
    // An agent whose account may edit its namespace must not answer its own requests.
    return found?.extra[POD_NAME] === undefined ? found : undefined;
  }
}
