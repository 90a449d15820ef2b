// Resolves tokens to users by TokenReview. Any client of the web UI can send tokens, so failed reviews are
// rate-limited.

import { hash } from 'node:crypto';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { ApiClient } from '../api/api-client.ts';
import { ResponseCache } from '../api/response-cache.ts';
import { type ClusterUser, isPod, readClusterUser } from './cluster-user.ts';

const REMEMBERED_MS = 30_000;
const MAX_REMEMBERED = 2_000;

/** The rate limit for failed reviews: the burst size, and the interval at which one more failure is allowed. */
const MAX_MISSES = 20;
const MISS_EVERY_MS = 500;

export class TokenUsers {
  readonly #client: Pick<ApiClient, 'send'>;
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Cached reviews, keyed by token digest. */
  readonly #cache = new ResponseCache<ClusterUser | undefined>(REMEMBERED_MS, MAX_REMEMBERED);
  /**
   * Digests of tokens that passed their last review, oldest first. These tokens bypass the rate limit, so a flood of
   * invalid tokens does not sign users out.
   */
  readonly #verified = new BoundedMap<true>(MAX_REMEMBERED);
  /** The time at which the rate limit has fully refilled. */
  #paidMs = Number.NEGATIVE_INFINITY;

  constructor(client: Pick<ApiClient, 'send'>, clock: Pick<Clock, 'nowMs'>) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Resolves a token to its user.
   *
   * @throws Problem (UNAUTHENTICATED) for an invalid token, (EXHAUSTED) after too many invalid tokens, or
   * (UNAVAILABLE).
   */
  async resolve(token: string): Promise<ClusterUser> {
    const digest = hash('sha256', token);
    const user = await this.#cache.get(digest, this.#clock.nowMs(), () => this.#rationed(token, digest));
    if (user !== undefined) return user;
    throw new Problem(
      'UNAUTHENTICATED',
      'The cluster did not accept this as a user token: it is invalid, has expired, or belongs to a pod. Sign in with a new token.',
    );
  }

  /**
   * Reviews a token, subject to the rate limit. Throws synchronously, so that a rate-limited token takes no room in the
   * cache.
   */
  #rationed(token: string, digest: string): Promise<ClusterUser | undefined> {
    const priceMs = this.#verified.has(digest) ? 0 : MISS_EVERY_MS;
    const nowMs = this.#clock.nowMs();
    const paidMs = Math.max(this.#paidMs, nowMs) + priceMs;
    if (priceMs > 0 && paidMs > nowMs + MAX_MISSES * MISS_EVERY_MS)
      throw new Problem(
        'EXHAUSTED',
        'Too many sign-in attempts with invalid tokens. Try again soon, or open a link.',
      );
    this.#paidMs = paidMs;
    return this.#review(token).then((user) => {
      this.#verified.delete(digest);
      if (user === undefined) return undefined;
      this.#paidMs -= priceMs;
      this.#verified.set(digest, true);
      return user;
    });
  }

  /** Sends a TokenReview. It specifies no audience, so the token must be valid for the API server itself. */
  async #review(token: string): Promise<ClusterUser | undefined> {
    const { status } = await this.#client
      .send({
        method: 'POST',
        path: '/apis/authentication.k8s.io/v1/tokenreviews',
        body: { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenReview', spec: { token } },
      })
      .catch((error: unknown) => {
        throw new Problem('UNAVAILABLE', 'Failed to verify the token with the API server. Try again.', error);
      });
    const { authenticated, user } = mapOf(status);
    const found = authenticated === true ? readClusterUser(user) : undefined;
    return found === undefined || isPod(found) ? undefined : found;
  }
}
