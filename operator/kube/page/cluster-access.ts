// Authenticates web UI users, by a token that the API server verifies or by a link. Headers that merely name a user are
// never accepted.

import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem, type ProblemCode, toProblem } from '../../../lib/runtime/problem.ts';
import type { AccessDenial, PageAccess, Viewer } from '../../../web/server/access.ts';
import { PASS_PREFIX, type Pass, type Passes } from './passes.ts';
import type { TokenUsers } from './token-users.ts';
import type { UserRights } from './user-rights.ts';

export type ClusterAccessParts = {
  readonly users: TokenUsers;
  readonly rights: UserRights;
  readonly passes: Passes;
  /** The external URL of the web UI. */
  readonly url: URL | undefined;
  readonly clock: Clock;
  readonly log: Log;
};

const COOKIE = 'flyball-page';
const COOKIE_VALUE = new RegExp(`(?:^|;) *${COOKIE}=([^;]+)`);

/** The lifetime of a sign-in with a pasted token, unless the token expires sooner. */
const SIGN_IN_MS = 8 * 3_600_000;

/**
 * Limits the rate of warnings. While etcd or the API server is unavailable, any client can cause many failures a
 * second.
 */
const WARN_EVERY_MS = 10_000;

const STATUSES: Partial<Record<ProblemCode, AccessDenial['status']>> = {
  UNAUTHENTICATED: 401,
  FORBIDDEN: 403,
  TOO_LARGE: 403,
  EXHAUSTED: 429,
};

export class ClusterAccess implements PageAccess {
  readonly proof = 'sign-in';
  readonly #parts: ClusterAccessParts;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ClusterAccessParts) {
    this.#parts = parts;
  }

  viewer(request: IncomingMessage): Promise<Viewer | AccessDenial> {
    return this.#identify(request).catch((error: unknown) => this.#toDenial(error));
  }

  actor(request: IncomingMessage): Promise<Viewer | AccessDenial> {
    return this.viewer(request);
  }

  async signIn(request: IncomingMessage, token: string | undefined): Promise<string | AccessDenial> {
    if (token === undefined) return this.#toCookie(request, '', 0);
    const { passes, clock } = this.#parts;
    try {
      const given = token.trim();
      const pass = await this.#toPass(given);
      await this.#toViewer(pass);
      const value = given.startsWith(PASS_PREFIX) ? given : await passes.seal(pass);
      return this.#toCookie(request, value, pass.untilMs - clock.wallMs());
    } catch (error) {
      return this.#toDenial(error);
    }
  }

  /**
   * Identifies the user of a request. A link's cookie takes precedence, even behind a proxy. Once the link has expired,
   * the proxy's bearer token is used.
   */
  async #identify({ headers }: IncomingMessage): Promise<Viewer> {
    const [, cookie] = COOKIE_VALUE.exec(headers.cookie ?? '') ?? [];
    const [, bearer] = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '') ?? [];
    try {
      if (cookie !== undefined) return await this.#toViewer(await this.#parts.passes.open(cookie));
    } catch (error) {
      if (bearer === undefined || toProblem(error).code !== 'UNAUTHENTICATED') throw error;
    }
    return this.#toViewer(await this.#toPass(bearer ?? ''));
  }

  async #toPass(token: string): Promise<Pass> {
    if (token === '')
      throw new Problem(
        'UNAUTHENTICATED',
        'Sign in with a Kubernetes token, or open a link from kubectl flyball page.',
      );
    if (token.startsWith(PASS_PREFIX)) return this.#parts.passes.open(token);
    return { kind: 'token', token, untilMs: this.#parts.clock.wallMs() + SIGN_IN_MS };
  }

  async #toViewer(pass: Pass): Promise<Viewer> {
    const user = pass.kind === 'link' ? pass.maker : await this.#parts.users.resolve(pass.token);
    const { name, scope } = pass.kind === 'link' ? pass : { name: user.username, scope: { mayAct: true } };
    const { reads, acts } = await this.#parts.rights.of(user, scope);
    if (reads === 'all' || reads.size > 0) return { name, reads, acts };
    const detail =
      pass.kind === 'link'
        ? `${user.username}, who created this link, no longer has access to its namespaces. Ask for a new link.`
        : `${name} may not list ratelimitpolicies in any namespace. Request the view role in your namespace.`;
    throw new Problem('FORBIDDEN', detail);
  }

  #toCookie({ headers }: IncomingMessage, value: string, lastsMs: number): string {
    const { url } = this.#parts;
    const isSecure =
      headers.origin?.startsWith('https:') ||
      headers['x-forwarded-proto'] === 'https' ||
      (url?.protocol === 'https:' && url.host === headers.host);
    const age = Math.ceil(lastsMs / 1_000);
    return `${COOKIE}=${value}; Path=/; Max-Age=${age}; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`;
  }

  #toDenial(error: unknown): AccessDenial {
    const { code, message } = toProblem(error);
    const status = STATUSES[code] ?? 503;
    const nowMs = this.#parts.clock.nowMs();
    if (status === 503 && nowMs >= this.#warnedMs + WARN_EVERY_MS) {
      this.#warnedMs = nowMs;
      this.#parts.log.warn('sign-in to the web UI is unavailable', { error });
    }
    return { status, detail: message };
  }
}
