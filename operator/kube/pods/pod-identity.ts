// Verifies which pod a sidecar runs in, using a TokenReview. Kubelet gives the token only to the sidecar, and it
// becomes invalid when the pod is deleted.

import { hash } from 'node:crypto';
import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { TOKEN_AUDIENCE } from '../../inject/sidecar-container.ts';
import type { VerifiedIdentity } from '../../sidecars/sidecar-access.ts';
import type { ApiClient } from '../api/api-client.ts';
import { ResponseCache } from '../api/response-cache.ts';

/** How long a review is cached. When a replica stops, all its sidecars reconnect at once. */
const REMEMBERED_MS = 10_000;

/** The maximum numbers of concurrent and queued reviews. */
const MAX_REVIEWS = 50;
const MAX_WAITING = 10_000;

/** The maximum number of cached reviews. */
const MAX_REMEMBERED = 10_000;

/** Resolves tokens to pods. */
export class PodIdentities {
  readonly #client: Pick<ApiClient, 'send'>;
  /** Cached reviews, keyed by token digest. */
  readonly #cache = new ResponseCache<VerifiedIdentity>(REMEMBERED_MS, MAX_REMEMBERED);
  readonly #waiting: (() => void)[] = [];
  #reviews = 0;

  constructor(client: Pick<ApiClient, 'send'>) {
    this.#client = client;
  }

  /**
   * Resolves a token to its pod.
   *
   * @throws Problem (UNAUTHENTICATED) for an invalid token, or the API server's error.
   */
  async resolve(token: string, nowMs: number): Promise<VerifiedIdentity> {
    if (token === '') throw new Problem('UNAUTHENTICATED', 'the token is missing');
    return this.#cache.get(hash('sha256', token), nowMs, () =>
      this.#withConcurrencyLimit(() => this.#review(token)),
    );
  }

  async #withConcurrencyLimit<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.length >= MAX_WAITING)
      throw new Problem('EXHAUSTED', 'too many identity checks are in progress; try again');
    if (this.#reviews >= MAX_REVIEWS) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#reviews += 1;
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#reviews -= 1;
      else next();
    }
  }

  async #review(token: string): Promise<VerifiedIdentity> {
    const review = await this.#client.send({
      method: 'POST',
      path: '/apis/authentication.k8s.io/v1/tokenreviews',
      body: {
        apiVersion: 'authentication.k8s.io/v1',
        kind: 'TokenReview',
        spec: { token, audiences: [TOKEN_AUDIENCE] },
      },
    });
    const { authenticated, user, audiences } = mapOf(review.status);
    const isOurs = authenticated === true && listOf(audiences).includes(TOKEN_AUDIENCE);
    const pod = isOurs ? toPod(mapOf(user)) : undefined;
    if (pod === undefined) throw new Problem('UNAUTHENTICATED', 'the token does not belong to a running pod');
    return pod;
  }
}

const ACCOUNT = /^system:serviceaccount:([^:]+):(.*)/;

/** Returns the pod identity, or undefined if the token is not bound to a pod. */
function toPod({ username, extra }: Readonly<Record<string, unknown>>): VerifiedIdentity | undefined {
  const [, namespace, serviceAccount = ''] = ACCOUNT.exec(String(username)) ?? [];
  const [name] = listOf(mapOf(extra)['authentication.kubernetes.io/pod-name']);
  const [podUid] = listOf(mapOf(extra)['authentication.kubernetes.io/pod-uid']);
  if (namespace === undefined || typeof name !== 'string' || typeof podUid !== 'string') return undefined;
  const [node] = listOf(mapOf(extra)['authentication.kubernetes.io/node-name']);
  return { namespace, name, podUid, serviceAccount, ...(typeof node === 'string' && { node }) };
}
