// Serves AdminRequests, which carry the admin actions of users who may not port-forward to an operator.
//
// The API server authenticates the user, and passes their identity to a validating webhook. No credential reaches
// Flyball. But any pod can call that webhook, so no permission is checked, and nothing is charged or run, until
// sender-proofs.ts has shown that the API server made the call.

import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { adminRoutes, type ReplicaAdmin } from '../../../lib/admin/admin.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import type { Viewer } from '../../../web/server/access.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { isPod, readClusterUser } from '../page/cluster-user.ts';
import { UserRights, type UserRightsOptions } from '../page/user-rights.ts';
import { ADMIN_REQUEST_NAME, ADMIN_REQUESTS_PATH, type AdminRequestStatus } from './admin-request.ts';
import { REQUEST_BYTES, RequestAllowance } from './request-allowance.ts';
import { type SenderClaim, SenderProofs } from './sender-proofs.ts';
import { userAdmin } from './user-admin.ts';

export type AdminRequestsParts = UserRightsOptions & {
  readonly client: Pick<ApiClient, 'send'>;
  readonly clock: Clock;
  readonly log: Log;
};

/** The unverified contents of a webhook call. */
type Review = { readonly object: Resource; readonly userInfo: unknown; readonly dryRun?: boolean };

/** The maximum number of proven requests in flight. */
const MAX_OPEN = 32;

/** The maximum size of a user with their groups, as JSON. */
const MAX_USER_BYTES = 256 * 1_024;

const BUSY = 'the operator is busy: try again in a few seconds';
const TOO_MANY = 'too many admin requests: try again in a minute';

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
  readonly #proofs: SenderProofs;
  readonly #allowance = new RequestAllowance();
  #open = 0;

  constructor(parts: AdminRequestsParts) {
    this.#parts = parts;
    this.#rights = new UserRights(parts);
    this.#proofs = new SenderProofs(parts, (claim) => {
      this.#serve(claim).catch((error: unknown) =>
        parts.log.warn('failed to reply to an admin request', { error }),
      );
    });
  }

  /**
   * The webhook handler. Its response reveals nothing about a user's permissions, because the caller may not be the API
   * server. The promise never rejects.
   */
  async admit(review: Review): Promise<{ readonly problem?: string }> {
    try {
      const claim = readClaim(review);
      this.#checkRoom(claim);
      if (review.dryRun !== true) await this.#proofs.expect(claim);
      return {};
    } catch (error) {
      return { problem: this.#toFailure(error).message };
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
      const { items, metadata } = await client.send({ method: 'GET', path: ADMIN_REQUESTS_PATH, query });
      for (const { name, creationTimestamp } of listOf(items).map((item) => mapOf(mapOf(item).metadata)))
        if (Date.parse(String(creationTimestamp)) + RETENTION_MS < clock.wallMs())
          await client
            .send({ method: 'DELETE', path: `${ADMIN_REQUESTS_PATH}/${name}` })
            .catch(undefinedIfAbsent);
      next = String(mapOf(metadata).continue ?? '');
    } while (next !== '');
  }

  /** Returns the admin interface if there is room for this request. */
  #checkRoom({ user }: SenderClaim): ReplicaAdmin {
    if (this.admin === undefined || this.#open >= MAX_OPEN) throw new Problem('EXHAUSTED', BUSY);
    if (!this.#allowance.hasRoom(user.username, this.#parts.clock.nowMs()))
      throw new Problem('EXHAUSTED', TOO_MANY);
    return this.admin;
  }

  async #authorize({ user, namespace }: SenderClaim): Promise<Viewer> {
    const { username } = user;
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

  async #serve(claim: SenderClaim): Promise<void> {
    const { client } = this.#parts;
    const path = `${ADMIN_REQUESTS_PATH}/${claim.name}`;
    const status = await this.#run(claim).catch((error: unknown) =>
      this.#allowance.chargeDenied(claim.user.username) ? this.#toFailure(error) : undefined,
    );
    if (status === undefined) await client.send({ method: 'DELETE', path }).catch(undefinedIfAbsent);
    else {
      const stored = await client.send({ method: 'GET', path });
      // The uid makes the write fail if another object has taken this name.
      const metadata = { ...mapOf(stored.metadata), uid: claim.uid };
      await client.send({ method: 'PUT', path: `${path}/status`, body: { ...stored, metadata, status } });
    }
  }

  /** Rejects only if the request may not run. */
  async #run(claim: SenderClaim): Promise<AdminRequestStatus> {
    const whole = this.#checkRoom(claim);
    const { username } = claim.user;
    this.#open += 1;
    try {
      const admin = userAdmin(whole, await this.#authorize(claim), this.#parts.clock);
      this.#allowance.charge(username, REQUEST_BYTES);
      const status = await execute(claim.path, admin).catch((error: unknown) => this.#toFailure(error));
      if ('reply' in status)
        this.#allowance.charge(username, Math.max(0, status.reply.length - REQUEST_BYTES));
      return status;
    } finally {
      this.#open -= 1;
    }
  }

  #toFailure(error: unknown): Exclude<AdminRequestStatus, { reply: string }> {
    const { code, message } = toProblem(error);
    if (code === 'INTERNAL') this.#parts.log.error('an admin request failed', { error });
    return { code, message };
  }
}

/** Parses the unverified request in a webhook call. Throws a Problem (INVALID, FORBIDDEN). */
function readClaim({ object, userInfo }: Review): SenderClaim {
  const { metadata, spec } = mapOf(object);
  const [{ name, uid }, { path, namespace }] = [mapOf(metadata), mapOf(spec)];
  const user = readClusterUser(userInfo);
  const isNamed = typeof name === 'string' && ADMIN_REQUEST_NAME.test(name) && typeof uid === 'string';
  if (!isNamed || typeof path !== 'string' || user === undefined)
    throw new Problem('INVALID', 'invalid admin request: use kubectl flyball commands to create one');
  if (JSON.stringify(object).length > REQUEST_BYTES)
    throw new Problem('INVALID', `an admin request must be at most ${REQUEST_BYTES} bytes`);
  if (JSON.stringify(user).length > MAX_USER_BYTES)
    throw new Problem('INVALID', `a user's name and groups must be at most ${MAX_USER_BYTES} bytes`);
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
