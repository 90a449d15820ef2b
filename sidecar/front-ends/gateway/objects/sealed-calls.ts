// Opens the sealed ids in a request, and arranges for those in its response to be sealed. The sidecar in between sees
// only the upstream's own ids.

import { Problem, toProblem } from '../../../../lib/runtime/problem.ts';
import { EditedResponse } from '../../../protocol/response/edited-response.ts';
import { SharedResponse } from '../../../protocol/response/shared-response.ts';
import { type Fields, fieldValue, withoutFields } from '../../../transport/http1/fields.ts';
import type { ResponseWriter } from '../../../transport/http1/request-handler.ts';
import type { Crossing } from '../../http/boundary.ts';
import type { KeyRouteKind } from '../../http/key-routes.ts';
import { CallerResponse } from '../caller-response.ts';
import { type CheckedRequest, withBody } from './checked-body.ts';
import { isSealed } from './id-seal.ts';
import { ownerStoreFailed } from './object-denials.ts';
import type { SealedIds } from './sealed-ids.ts';
import type { Seals } from './seals.ts';

const SESSION_HEADER = 'mcp-session-id';
const FOR_BATCH = /name="purpose"\r\n(?:[^\r]+\r\n){0,4}\r\nbatch\r\n/;
const CREATES = /\/(?:responses|interactions|conversations)$/;
/** The other values in a model's message, such as the arguments of its tool calls, must stay as they are. */
const CONTAINER = /^container_\w{16}/;

/**
 * Returns the call as the provider gets it.
 * @throws Problem (as a rejection) if it has or may return sealed ids while the secret is unavailable.
 */
export async function withSealedIds(
  crossing: Crossing,
  { route: { kind }, body, room }: CheckedRequest,
  seals: Seals,
): Promise<Crossing> {
  if (body.kind === 'unreadable') return crossing;
  const { messages, target, caller, maxBodyBytes } = crossing;
  const { decoded, references } = body;
  const inPath = target.path.split('/');
  const hasSealed = inPath.some(isSealed) || references.sealable.some(({ id }) => isSealed(id));
  const returnsIds = mayReturnIds(kind, target.path, hasSealed || references.runsCode);
  const opensIds = hasSealed && isRequestBody(kind, decoded);
  const ids = opensIds || returnsIds ? await seals.idsOf(caller.user, hasSealed) : undefined;
  if (ids === undefined) return crossing;
  if (CREATES.test(target.path)) ids.expectCreated(references.runsInBackground);
  const opened = ids.openIn(decoded, references.sealable);
  const sent = opened === decoded ? messages : withBody(messages, opened);
  const kinds = kind === 'call' ? CONTAINER : undefined;
  const edit = (message: Buffer): Buffer => ids.sealIn(message, kinds);
  const editing = { edit, isTextual: true, maxBytes: maxBodyBytes, room };
  return {
    ...crossing,
    messages: returnsIds ? { ...sent, response: new EditedResponse(sent.response, editing) } : sent,
    target: withOpenedPath(target, ids),
  };
}

/** Like `withSealedIds`, for the id of an MCP session, which is all that a tool server knows about a caller. */
export async function withSealedSession(crossing: Crossing, seals: Seals): Promise<Crossing> {
  const { messages, caller } = crossing;
  const name = fieldValue(messages.request.fields, SESSION_HEADER);
  // An older session keeps its plain id, because some clients fail if it changes.
  if (name !== undefined && !isSealed(name)) return crossing;
  const ids = await seals.idsOf(caller.user, name !== undefined).catch(toProblem);
  if (ids === undefined) return crossing;
  if (ids instanceof Problem) {
    if (name !== undefined) throw ids;
    // Most calls to tools begin no session, and only the response shows which do.
    const deny = () => crossing.deny(messages, ownerStoreFailed(ids));
    return {
      ...crossing,
      messages: { ...messages, response: new SessionlessResponse(messages.response, deny) },
    };
  }
  const request = { ...messages.request, fields: withSession(messages.request.fields, (id) => ids.open(id)) };
  const response = new CallerResponse(messages.response);
  response.editFields((fields) => withSession(fields, (id) => (id === name ? id : ids.seal(id))));
  return { ...crossing, messages: { ...messages, request, response } };
}

/** Forwards a response, unless it begins an MCP session. Then nothing is written, and `onSession` must respond instead. */
class SessionlessResponse extends SharedResponse {
  readonly #onSession: () => void;
  #hasSession = false;

  constructor(inner: ResponseWriter, onSession: () => void) {
    super(inner);
    this.#onSession = onSession;
  }

  override get hasBegun(): boolean {
    return this.#hasSession || super.hasBegun;
  }

  override begin(status: number, fields: Fields, reason?: string): void {
    this.#hasSession = fieldValue(fields, SESSION_HEADER) !== undefined;
    if (!this.#hasSession) super.begin(status, fields, reason);
  }

  override flushHead(): void {
    if (!this.#hasSession) super.flushHead();
  }

  override write(data: Buffer): void {
    if (!this.#hasSession) super.write(data);
  }

  override end(data: Buffer, trailers?: Fields): void {
    if (this.#hasSession) this.#onSession();
    else super.end(data, trailers);
  }
}

/** Of all files, only the input of a batch consists of requests. Any other must be stored as it is. */
function isRequestBody(kind: KeyRouteKind, body: Buffer): boolean {
  return kind !== 'upload' || FOR_BATCH.test(body.toString('latin1'));
}

/**
 * Outside the sealed routes, only Anthropic returns such ids: those of the container in which a call runs code, and of the
 * files that the code writes.
 */
function mayReturnIds(kind: KeyRouteKind, path: string, usesContainer: boolean): boolean {
  if (path.endsWith('/content')) return false;
  return kind === 'sealed' || (usesContainer && (kind === 'call' || kind === 'use' || kind === 'delete'));
}

function withOpenedPath(target: Crossing['target'], ids: SealedIds): Crossing['target'] {
  const open = (url: string): string =>
    url.replace(/^[^?]*/, (path) =>
      path.replaceAll(/[^/]+/g, (segment) => ids.open(segment).replaceAll('/', '%2F')),
    );
  return { ...target, path: open(target.path), pathAndQuery: open(target.pathAndQuery) };
}

function withSession(fields: Fields, change: (id: string) => string): Fields {
  const id = fieldValue(fields, SESSION_HEADER);
  return id ? [...withoutFields(fields, [SESSION_HEADER]), SESSION_HEADER, change(id)] : fields;
}
