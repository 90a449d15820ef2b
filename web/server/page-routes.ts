// The routes under /v1/page/. Each authenticates the viewer, then enforces the viewer's permissions.

import type { IncomingMessage } from 'node:http';
import { isMap } from '../../core/common/plain-value.ts';
import type { ActionReply } from '../../core/page/action-api.ts';
import type { CodeReply, SessionReply } from '../../core/page/page-api.ts';
import { toPageAuthor } from '../../core/page/sentences.ts';
import type { ViewerContext } from '../../core/page/viewer-context.ts';
import { toCodeHeader } from '../../lib/admin/code-header.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { PageAccess } from './access.ts';
import type { ActionContext } from './action-context.ts';
import { AsyncCache } from './async-cache.ts';
import { allowMore, revertTopUps } from './budget-actions.ts';
import {
  type Body,
  parseAgent,
  parseContext,
  parseOffset,
  parseRowsQuery,
  parseSegment,
  parseSteps,
  parseStop,
  parseVerdict,
} from './page-input.ts';
import { type PageReply, toJsonReply, toProblemReply, toViewReply } from './page-reply.ts';
import type { PageSource } from './page-source.ts';
import { cachedFor, keyOfContext, PageViews } from './page-views.ts';
import { resume, stop, undoStop } from './stop-actions.ts';
import { parseUndoToken } from './undo-token.ts';
import { readWholeCall, submitVerdict, undoVerdicts, withdraw } from './verdict-actions.ts';

const MAX_CACHED_BYTES = 4 * 1_024 * 1_024;

/** A request to a route. `id` is the part of the path after the route's name. */
type RouteRequest = {
  readonly source: PageSource;
  readonly views: PageViews;
  readonly id: string;
  readonly query: URLSearchParams;
};

const VIEWS = new Map<string, (context: ViewerContext, routeRequest: RouteRequest) => Promise<object>>([
  ['overview', (context, { views, query }) => views.overview(context, query.get('request') ?? '')],
  ['rows', (context, { views, query }) => views.rows(context, parseRowsQuery(query, context))],
  ['agents/', (context, { views, id }) => views.agent(context, parseAgent(id))],
  ['calls/', (context, { source, id }) => readWholeCall(source, context, id)],
  ['limits', (context, { views, query }) => views.limits(context, parseOffset(query))],
  ['activity', (context, { views, query }) => views.activity(context, parseOffset(query))],
]);

const ACTS = new Map<
  string,
  (acting: ActionContext, body: Body, routeRequest: RouteRequest) => Promise<ActionReply>
>([
  ['POST answers/', (acting, body, { id }) => submitVerdict(acting, id, parseVerdict(body))],
  ['POST stops', (acting, body) => stop(acting, parseStop(body, acting.context.wallMs))],
  ['DELETE stops/', (acting, _, { id }) => resume(acting, id)],
  ['POST extras', addExtra],
  ['POST undo', undo],
]);

export type RouteParts = { readonly source: PageSource; readonly access: PageAccess; readonly clock: Clock };

const MAX_BODY_BYTES = 64 * 1_024;

export class PageRoutes {
  readonly #parts: RouteParts;
  readonly #views: PageViews;
  readonly #replies = new AsyncCache<PageReply>(MAX_CACHED_BYTES, ({ body }) => body.length + 20_000);
  /** Actions are serialized, so that each sees the result of the previous one. */
  #lastAct: Promise<unknown> = Promise.resolve();

  constructor(parts: RouteParts) {
    this.#parts = parts;
    this.#views = new PageViews(parts.source, parts.clock);
  }

  /**
   * Handles an API request. `path` is the part after /v1/page/.
   *
   * @throws Problem on failure.
   */
  async reply(request: IncomingMessage, path: string, query: URLSearchParams): Promise<PageReply> {
    const { access, clock } = this.#parts;
    const [, route = '', id = ''] = /^([^/]*\/?)(.*)$/.exec(path) ?? [];
    const routeRequest = { source: this.#parts.source, views: this.#views, id: parseSegment(id), query };
    if (request.method !== 'GET') checkOrigin(request);
    if (route === 'session') return request.method === 'GET' ? this.#session(request) : this.#signIn(request);
    if (route === 'code' && request.method === 'POST') return this.#enterCode(request);
    const view = request.method === 'GET' ? VIEWS.get(route) : undefined;
    if (view === undefined) return this.#action(request, route, routeRequest);
    const viewer = await access.viewer(request);
    if ('status' in viewer) return toProblemReply(viewer);
    const context = parseContext(viewer, query, clock.wallMs());
    return this.#replies.get([keyOfContext(context), path, query].join('\n'), cachedFor(clock), async () =>
      toViewReply(await view(context, routeRequest)),
    );
  }

  async #action(request: IncomingMessage, route: string, routeRequest: RouteRequest): Promise<PageReply> {
    const { access, clock } = this.#parts;
    const action = ACTS.get(`${request.method} ${route}`);
    if (action === undefined) throw toUnknownRoute();
    const actor = await access.actor(request);
    if ('status' in actor) return toProblemReply(actor);
    // Reject read-only viewers early, because every action waits in the action queue and clears the caches, even if it
    // fails.
    if (actor.acts !== 'all' && actor.acts.size === 0)
      throw new Problem(
        'FORBIDDEN',
        'You have read-only access: ask a user who has permission to perform actions.',
      );
    const body = await readBody(request);
    const source = actor.actions ? { ...this.#parts.source, ...actor.actions } : this.#parts.source;
    const done = this.#lastAct
      .then(() => {
        const context = parseContext(actor, routeRequest.query, clock.wallMs());
        return action({ source, context, by: toPageAuthor(actor.name) }, body, routeRequest);
      })
      .finally(() => {
        this.#views.forget();
        this.#replies.clear();
      });
    this.#lastAct = done.catch(() => undefined);
    return toJsonReply(await done);
  }

  async #session(request: IncomingMessage): Promise<PageReply> {
    const { access } = this.#parts;
    const viewer = await access.viewer(request);
    if ('status' in viewer && viewer.status !== 401) {
      // Sign the user out, because a session without permissions would prevent them from reaching the sign-in form.
      const cookie = viewer.status === 403 ? await access.signIn?.(request, undefined) : undefined;
      return toProblemReply(viewer, typeof cookie === 'string' ? { 'set-cookie': cookie } : {});
    }
    const name = 'status' in viewer ? null : viewer.name || null;
    return toJsonReply({ name, mayRead: !('status' in viewer), proof: access.proof } satisfies SessionReply);
  }

  async #enterCode(request: IncomingMessage): Promise<PageReply> {
    const { access } = this.#parts;
    if (access.enterCode === undefined) throw toUnknownRoute();
    const { code, process = '' } = await readBody(request);
    if (typeof code !== 'string' || typeof process !== 'string')
      throw new Problem('INVALID', '"code" and "process" must be strings.');
    const token = await access.enterCode(request, toCodeHeader(code), process);
    return typeof token === 'string' ? toJsonReply({ token } satisfies CodeReply) : toProblemReply(token);
  }

  async #signIn(request: IncomingMessage): Promise<PageReply> {
    const { access } = this.#parts;
    const isPost = request.method === 'POST';
    if (access.signIn === undefined || !(isPost || request.method === 'DELETE')) throw toUnknownRoute();
    const { token } = await readBody(request);
    if (isPost && typeof token !== 'string') throw new Problem('INVALID', '"token" must be a string.');
    const cookie = await access.signIn(request, isPost ? String(token) : undefined);
    if (typeof cookie !== 'string') return toProblemReply(cookie);
    const reply: ActionReply = { message: isPost ? 'Signed in.' : 'Signed out.', undo: null };
    return toJsonReply(reply, { 'set-cookie': cookie });
  }
}

export function toUnknownRoute(): Problem {
  return new Problem('NOT_FOUND', 'Route not found: see docs/reference/api.md#web-ui-routes.');
}

async function addExtra(
  acting: ActionContext,
  { limit, amount }: Body,
  { views }: RouteRequest,
): Promise<ActionReply> {
  const units = parseSteps(amount);
  const { limits } = await views.scene(acting.context);
  return allowMore(
    acting,
    limits.all.find(({ row }) => row.id === limit),
    units,
  );
}

async function undo(acting: ActionContext, body: Body): Promise<ActionReply> {
  const token = parseUndoToken(body.undo);
  if (token.of === 'answers') return undoVerdicts(acting, token.ids);
  if (token.of === 'remembered') return withdraw(acting, token.id);
  if (token.of === 'extra') return revertTopUps(acting, [token]);
  return { ...(await undoStop(acting, token)), undo: null };
}

// CSRF protection. A write request must come from the web UI itself, because another site could make a browser send one
// with the user's cookies.

/**
 * Checks the origin of a request. Non-browser clients send neither Origin nor Sec-Fetch-Site. Throws a Problem
 * (FORBIDDEN) if a browser reports that another origin sent the request.
 */
function checkOrigin({ headers }: IncomingMessage): void {
  const { origin, 'sec-fetch-site': site } = headers;
  const hosts = [headers.host, headers['x-forwarded-host']];
  // Sec-Fetch-Site works behind any proxy, but browsers send it only over HTTPS and to loopback.
  const isOwn = site
    ? site === 'same-origin'
    : origin === undefined || hosts.includes(URL.parse(origin)?.host ?? '');
  if (!isOwn) throw new Problem('FORBIDDEN', 'Cross-site requests are not allowed: use the web UI directly.');
}

/** The JSON object of a POST; an empty object for other methods. Rejects with a Problem. */
async function readBody(request: IncomingMessage): Promise<Body> {
  if (request.method !== 'POST') return {};
  // Require a JSON content type. An HTML form cannot send it, and a cross-origin script can send it only after a CORS
  // preflight.
  if (!/^application\/json\s*(;|$)/i.test(request.headers['content-type'] ?? ''))
    throw new Problem('INVALID', 'Content-Type must be application/json.');
  const text = await readText(request);
  try {
    const data: unknown = JSON.parse(text);
    if (isMap(data)) return data;
  } catch {
    // Discard the parse error, whose message would quote the body.
  }
  throw new Problem('INVALID', 'The body must be a JSON object.');
}

function readText(request: IncomingMessage): Promise<string> {
  return new Promise((resolve, reject) => {
    const gone = (): void => reject(new Problem('CANCELLED', 'The request body was truncated.'));
    if (request.destroyed) return gone();
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= MAX_BODY_BYTES) chunks.push(chunk);
      else reject(new Problem('TOO_LARGE', `The request body must be at most ${MAX_BODY_BYTES} bytes.`));
    });
    request.on('end', () => resolve(Buffer.concat(chunks).toString()));
    request.on('error', gone).on('close', gone);
  });
}
