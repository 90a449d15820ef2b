// Finds the namespaces in which a user may read and act, by SubjectAccessReview. Kubernetes cannot list a user's
// namespaces, so each one is reviewed.

import { hash } from 'node:crypto';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { NamespaceScope, Viewer } from '../../../web/server/access.ts';
import type { ApiClient } from '../api/api-client.ts';
import { ResponseCache } from '../api/response-cache.ts';
import { POLICY_PLURALS } from '../policies/policy-resource.ts';
import type { ClusterUser } from './cluster-user.ts';

/** The upper bound of the permissions to check. `namespaces` is undefined for all. */
export type RightsScope = { readonly namespaces?: readonly string[] | undefined; readonly mayAct: boolean };

export type UserRightsOptions = {
  readonly client: Pick<ApiClient, 'send'>;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** All namespaces of the cluster. */
  namespaces(): readonly string[];
};

export type NamespaceRights = Pick<Viewer, 'reads' | 'acts'>;

/** The verbs on policies that a user needs: `list` to read, `update` to act. */
type Verb = 'list' | 'update';

/** A revoked permission stops working after this time. */
const REMEMBERED_MS = 30_000;
const MAX_REMEMBERED = 1_000;

/**
 * How long denials are cached, multiplied by the number of namespaces searched. This limits an open web UI to five
 * reviews per second for each verb.
 */
const DENIAL_CACHE_MS = 200;

/** Two concurrency limits: reviews per user, and users with a namespace search in progress. */
const MAX_REVIEWS = 8;
const MAX_SEARCHES = 8;

const NOWHERE: NamespaceScope = new Set();

export class UserRights {
  readonly #options: UserRightsOptions;
  readonly #cache = new ResponseCache<NamespaceRights>(REMEMBERED_MS, MAX_REMEMBERED);
  /** The namespaces found by the last full search. Only these are reviewed until the next full search. */
  readonly #found = new Map<string, { readonly names: ReadonlySet<string>; readonly untilMs: number }>();
  #searches = 0;

  constructor(options: UserRightsOptions) {
    this.#options = options;
  }

  /**
   * Finds the namespaces in which the user may read and act. `acts` is a subset of `reads`, which is a subset of the
   * scope.
   *
   * @throws Problem (UNAVAILABLE, EXHAUSTED) unless every review succeeds.
   */
  of(user: ClusterUser, { namespaces, mayAct }: RightsScope): Promise<NamespaceRights> {
    const key = hash('sha256', JSON.stringify([user, namespaces, mayAct]));
    return this.#cache.get(key, this.#options.clock.nowMs(), async () => {
      const reads = await this.#reach(key, user, 'list', namespaces ? new Set(namespaces) : 'all');
      return { reads, acts: mayAct ? await this.#reach(key, user, 'update', reads) : NOWHERE };
    });
  }

  /**
   * Returns the user's permissions for a request about one namespace, without searching the other namespaces. Unlike a
   * scoped call to `of`, this preserves cluster-wide permissions.
   *
   * @throws The same errors as `of`.
   */
  async about(user: ClusterUser, namespace: string): Promise<NamespaceRights> {
    const here = await this.of(user, { namespaces: [namespace], mayAct: true });
    const isClusterWide = async (verb: Verb): Promise<boolean> => {
      const isAllowed = this.#permissionCheck(user, verb);
      return (await isAllowed()) && isAllowed(undefined, POLICY_PLURALS.ClusterRateLimitPolicy);
    };
    if (!(await isClusterWide('list'))) return here;
    return { reads: 'all', acts: (await isClusterWide('update')) ? 'all' : here.acts };
  }

  #permissionCheck(user: ClusterUser, verb: Verb) {
    return (namespace?: string, resource = POLICY_PLURALS.RateLimitPolicy): Promise<boolean> =>
      this.#review(user, { group: 'flyball.dev', resource, verb, namespace });
  }

  async #reach(key: string, user: ClusterUser, verb: Verb, within: NamespaceScope): Promise<NamespaceScope> {
    const isAllowed = this.#permissionCheck(user, verb);
    const names = within === 'all' ? this.#options.namespaces() : [...within];
    if (!(await isAllowed())) return new Set(await this.#search(`${verb} ${key}`, names, isAllowed));
    const isAll = within === 'all' && (await isAllowed(undefined, POLICY_PLURALS.ClusterRateLimitPolicy));
    return isAll ? 'all' : new Set(names);
  }

  async #search(
    key: string,
    names: readonly string[],
    isAllowed: PermissionCheck,
  ): Promise<readonly string[]> {
    const nowMs = this.#options.clock.nowMs();
    const last = this.#found.get(key);
    if (last !== undefined && nowMs < last.untilMs)
      return keepAllowed(
        names.filter((name) => last.names.has(name)),
        isAllowed,
      );
    if (names.length <= MAX_REVIEWS) return keepAllowed(names, isAllowed);
    if (this.#searches >= MAX_SEARCHES)
      throw new Problem('EXHAUSTED', 'Too many permission checks are in progress. Try again soon.');
    this.#searches += 1;
    const found = await keepAllowed(names, isAllowed).finally(() => {
      this.#searches -= 1;
    });
    if (this.#found.size >= MAX_REMEMBERED) this.#found.clear();
    this.#found.set(key, { names: new Set(found), untilMs: nowMs + names.length * DENIAL_CACHE_MS });
    return found;
  }

  async #review({ username, ...user }: ClusterUser, resourceAttributes: object): Promise<boolean> {
    const { status } = await this.#options.client
      .send({
        method: 'POST',
        path: '/apis/authorization.k8s.io/v1/subjectaccessreviews',
        body: {
          apiVersion: 'authorization.k8s.io/v1',
          kind: 'SubjectAccessReview',
          spec: { user: username, ...user, resourceAttributes },
        },
      })
      .catch((error: unknown) => {
        throw new Problem('UNAVAILABLE', UNAVAILABLE, error);
      });
    return mapOf(status).allowed === true;
  }
}

const UNAVAILABLE = 'Failed to check your permissions with the API server. Try again.';

type PermissionCheck = (namespace: string) => Promise<boolean>;

/** Returns the allowed names, sorted. Rejects at the first review that fails. */
async function keepAllowed(names: readonly string[], isAllowed: PermissionCheck): Promise<readonly string[]> {
  const allowed: string[] = [];
  for (let at = 0; at < names.length; at += MAX_REVIEWS) {
    const some = names.slice(at, at + MAX_REVIEWS);
    const results = await Promise.all(some.map((name) => isAllowed(name)));
    allowed.push(...some.filter((_, i) => results[i]));
  }
  return allowed.sort();
}
