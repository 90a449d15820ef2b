// Serves AdminRequests, which carry the admin actions of users who may not port-forward to an operator.
//
// The API server authenticates the user, and passes their identity to a validating webhook. No credential reaches
// Flyball. But any pod can call that webhook and name any user, so a call alone proves nothing.
//
// Invariant: a request runs only if its object did not exist during the webhook call, and exists afterwards with the
// same uid. The API server generates the uid, and no user learns it before the object is stored. So only the API server
// can have made that call. It also follows that each request runs once, at one replica, and that no request runs while
// the webhook is not registered.

import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { adminRoutes, type ReplicaAdmin } from '../../../lib/admin/admin.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import type { Viewer } from '../../../web/server/access.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { type ClusterUser, isPod, readClusterUser } from '../page/cluster-user.ts';
import { UserRights, type UserRightsOptions } from '../page/user-rights.ts';
import {
  ADMIN_REQUEST,
  ADMIN_REQUEST_NAME,
  ADMIN_REQUEST_PLURAL,
  type AdminRequestSpec,
  type AdminRequestStatus,
} from './admin-request.ts';
import { REQUEST_BYTES, RequestAllowance } from './request-allowance.ts';
import { userAdmin } from './user-admin.ts';

export type AdminRequestsParts = UserRightsOptions & {
  readonly client: Pick<ApiClient, 'send'>;
  readonly clock: Clock;
  readonly log: Log;
};

/** The unverified contents of a webhook call. */
type Review = { readonly object: Resource; readonly userInfo: unknown; readonly dryRun?: boolean };

type Claim = AdminRequestSpec & { readonly name: string; readonly uid: string; readonly user: ClusterUser };

const PATH = `/apis/${ADMIN_REQUEST.apiVersion}/${ADMIN_REQUEST_PLURAL}`;

/** The maximum number of requests in flight, from webhook call to reply. */
const MAX_OPEN = 32;

/** The delays between polls for the stored object, about 15 s in total. Other webhooks may delay or reject it. */
const SEARCH_PAUSES_MS = [10, 40, 100, 200, 400, 800, 1_500, 2_000, 2_000, 4_000, 4_000];

/** Kubernetes objects are limited to 1.5 MiB. */
const MAX_REPLY_BYTES = 2 ** 20;

/** How long an object is kept for its author to read. */
const RETENTION_MS = 60_000;

/**
 * The maximum number of objects that a sweep reads at once. Reading all objects, with their replies, could exhaust an
 * operator's memory.
 */
const SWEEP_PAGE = 16;

export class AdminRequests {
  /** The replica's admin interface. It is undefined until the replica has started. */
  admin: ReplicaAdmin | undefined;
  readonly #parts: AdminRequestsParts;
  readonly #rights: UserRights;
  readonly #allowance = new RequestAllowance();
  #open = 0;

  constructor(parts: AdminRequestsParts) {
    this.#parts = parts;
    this.#rights = new UserRights(parts);
  }

  /**
   * The webhook handler. Denies requests from users with no permissions, so that they cannot store objects. The promise
   * never rejects.
   */
  async admit(review: Review): Promise<{ readonly problem?: string }> {
    const { admin } = this;
    if (admin === undefined || this.#open >= MAX_OPEN)
      return { problem: 'the operator is busy: try again in a few seconds' };
    this.#open += 1;
    let served = Promise.resolve();
    try {
      const claim = readClaim(review);
      const viewer = await this.#check(claim);
      if (review.dryRun !== true) served = this.#serve(claim, userAdmin(admin, viewer, this.#parts.clock));
      return {};
    } catch (error) {
      return { problem: this.#toFailure(error).message };
    } finally {
      void served
        .catch((error: unknown) => this.#parts.log.warn('failed to reply to an admin request', { error }))
        .finally(() => {
          this.#open -= 1;
        });
    }
  }

  /**
   * Deletes old objects, whichever replica served them.
   *
   * @throws If an API request fails.
   */
  async sweep(): Promise<void> {
    const { client, clock } = this.#parts;
    let next = '';
    do {
      const query = { limit: String(SWEEP_PAGE), ...(next !== '' && { continue: next }) };
      const { items, metadata } = await client.send({ method: 'GET', path: PATH, query });
      for (const { name, creationTimestamp } of listOf(items).map((item) => mapOf(mapOf(item).metadata)))
        if (Date.parse(String(creationTimestamp)) + RETENTION_MS < clock.wallMs())
          await client.send({ method: 'DELETE', path: `${PATH}/${name}` }).catch(undefinedIfAbsent);
      next = String(mapOf(metadata).continue ?? '');
    } while (next !== '');
  }

  async #check({ name, user, namespace }: Claim): Promise<Viewer> {
    const { username } = user;
    if (!this.#allowance.hasRoom(username, this.#parts.clock.nowMs()))
      throw new Problem('EXHAUSTED', 'too many admin requests: try again in a minute');
    if ((await this.#read(name)) !== undefined) throw new Problem('CONFLICT', 'this request already exists');
    const rights = await (namespace === undefined
      ? this.#rights.of(user, { mayAct: true })
      : this.#rights.about(user, namespace));
    if (rights.reads === 'all' || rights.reads.size > 0) return { ...rights, name: username };
    const where = namespace === undefined ? 'any namespace' : `the namespace "${namespace}"`;
    throw new Problem(
      'FORBIDDEN',
      `${username} may not list ratelimitpolicies in ${where}: pass -n with your own namespace, or request the view or admin role`,
    );
  }

  async #serve(claim: Claim, admin: ReplicaAdmin): Promise<void> {
    const stored = await this.#findStored(claim);
    if (stored === undefined) return;
    // Charge the quota only after verification, or a forged call could exhaust another user's quota.
    const { username } = claim.user;
    this.#allowance.charge(username, REQUEST_BYTES);
    const status = await execute(claim.path, admin).catch((error: unknown) => this.#toFailure(error));
    if ('reply' in status) this.#allowance.charge(username, Math.max(0, status.reply.length - REQUEST_BYTES));
    const path = `${PATH}/${claim.name}/status`;
    await this.#parts.client.send({ method: 'PUT', path, body: { ...stored, status } });
  }

  /** Returns the stored object for this request, or undefined if the API server has not stored it. */
  async #findStored({ name, uid }: Claim): Promise<Resource | undefined> {
    for (const pauseMs of SEARCH_PAUSES_MS) {
      await sleep(this.#parts.clock, pauseMs, { ref: false });
      const stored = await this.#read(name);
      if (stored !== undefined) return mapOf(stored.metadata).uid === uid ? stored : undefined;
    }
    return undefined;
  }

  /**
   * Reads the object directly from the API server. The invariant at the top of this file would not hold with a cache.
   */
  #read(name: string): Promise<Resource | undefined> {
    return this.#parts.client.send({ method: 'GET', path: `${PATH}/${name}` }).catch(undefinedIfAbsent);
  }

  #toFailure(error: unknown): Exclude<AdminRequestStatus, { reply: string }> {
    const { code, message } = toProblem(error);
    if (code === 'INTERNAL') this.#parts.log.error('an admin request failed', { error });
    return { code, message };
  }
}

/** Parses the unverified request in a webhook call. Throws a Problem (INVALID, FORBIDDEN). */
function readClaim({ object, userInfo }: Review): Claim {
  const { metadata, spec } = mapOf(object);
  const [{ name, uid }, { path, namespace }] = [mapOf(metadata), mapOf(spec)];
  const user = readClusterUser(userInfo);
  const isNamed = typeof name === 'string' && ADMIN_REQUEST_NAME.test(name) && typeof uid === 'string';
  if (!isNamed || typeof path !== 'string' || user === undefined)
    throw new Problem('INVALID', 'invalid admin request: use kubectl flyball commands to create one');
  if (JSON.stringify(object).length > REQUEST_BYTES)
    throw new Problem('INVALID', `an admin request must be at most ${REQUEST_BYTES} bytes`);
  // Reject finalizers: they would keep sweeps from deleting the object, and an uninstall from deleting its CRD.
  if (listOf(mapOf(metadata).finalizers).length > 0)
    throw new Problem('INVALID', 'an admin request may not have finalizers: remove them');
  if (isPod(user))
    throw new Problem('FORBIDDEN', 'admin requests cannot be sent with a pod token: sign in as a user');
  return { name, uid, user, path, namespace: (typeof namespace === 'string' && namespace) || undefined };
}

async function execute(pathAndQuery: string, admin: ReplicaAdmin): Promise<AdminRequestStatus> {
  const [, path = '', query = ''] = /^([^?]*)\??(.*)$/s.exec(pathAndQuery) ?? [];
  const { views, actions } = adminRoutes(admin);
  const handle = new Map(Object.entries({ ...views, ...actions })).get(path);
  if (handle === undefined)
    throw new Problem(
      'NOT_FOUND',
      'the operator does not recognize this request: use the plugin version that matches the operator',
    );
  const body = JSON.stringify(await handle(new URLSearchParams(query)));
  const reply = (await promisify(gzip)(body)).toString('base64');
  if (reply.length <= MAX_REPLY_BYTES) return { reply };
  throw new Problem(
    'TOO_LARGE',
    'the reply is too large: pass -n, group by fewer fields, or use a shorter time range',
  );
}
