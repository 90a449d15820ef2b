// Ties each resumable upload at Gemini to the caller that began it.
//
// Google's Python SDK sends the chunks without any credential, because at Google the URL of the session suffices. The
// gateway therefore replaces that URL's query with a ticket, which stands for the caller's token at this one URL. The
// token is checked again for each chunk. The provider's own id stays hidden, so no chunk can bypass the gateway.

import { KEY_PLACEHOLDER } from '../../../../lib/agent-env/key-placeholder.ts';
import { type Fields, fieldValue, withoutFields } from '../../../transport/http1/fields.ts';
import type { RequestHead } from '../../../transport/http1/head.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import { editUploadUrls, UPLOAD_PATH } from '../../http/upload-urls.ts';
import { withAgent } from '../caller-request.ts';
import { CallerResponse } from '../caller-response.ts';
import type { Caller, CallerAccess } from '../callers/caller-access.ts';
import { stripToken } from '../callers/caller-token.ts';
import { AGENT_HEADERS, denyHop, TOKEN_HEADER } from '../hop.ts';
import { NOT_OWNED, ownerStoreFailed } from '../objects/object-denials.ts';
import type { OwnerStore } from '../objects/owner-store.ts';
import { borrowsKey } from './lent-key.ts';
import { type UploadSession, UploadTickets } from './upload-ticket.ts';

const TICKET_PARAMETER = 'flyball-upload';
const KEY_HEADER = 'x-goog-api-key';
/** Repeats the provider's id of the session. */
const ID_HEADER = 'x-guploader-uploadid';

/** A request at a path for uploads. `ticket` is undefined if it continues no session of this gateway. */
type UploadRequest = { readonly path: string; readonly ticket: string | undefined };

export class UploadSessions {
  readonly #store: Pick<OwnerStore, 'secret'>;
  #tickets: UploadTickets | undefined;

  constructor(store: Pick<OwnerStore, 'secret'>) {
    this.#store = store;
  }

  /** Fetches the secret early, so that a later outage of the store does not matter. Never rejects. */
  async prepare(): Promise<void> {
    await this.#load().catch(() => undefined);
  }

  /** Returns `access`, extended so that a chunk without a credential is authenticated by its ticket. */
  extend(access: CallerAccess): CallerAccess {
    const authenticate: CallerAccess['authenticate'] = async (request, readCertificate) => {
      const caller = await access.authenticate(request, readCertificate);
      if (caller.kind === 'caller' || caller.reason !== 'missing') return caller;
      const token = await this.#tokenOf(request);
      return token === undefined
        ? caller
        : access.authenticate({ ...request, fields: [TOKEN_HEADER, token] }, readCertificate);
    };
    return { ...access, authenticate };
  }

  /**
   * Calls `proceed` with the request as the provider expects it, or denies it. Only an upload ever waits. `hasTickets` says
   * whether upload URLs in the response get a ticket, without which they must not point to the gateway.
   */
  serve(
    messages: Messages,
    caller: Caller,
    proceed: (messages: Messages, hasTickets: boolean) => void,
  ): void {
    const upload = uploadOf(messages.request);
    if (upload === undefined) {
      proceed(messages, false);
      return;
    }
    const serveWith = (tickets: UploadTickets): void => {
      const { ticket } = upload;
      // The gateway adds a token's agent to the path, so the URL of the session has it too.
      const path = withAgent(upload.path, caller.agent);
      const session = ticket === undefined ? undefined : tickets.open(ticket, path);
      if (ticket !== undefined && session?.user !== caller.user) denyHop(messages, NOT_OWNED);
      else if (messages.connection.isOpen) {
        const request = session ? toChunk(messages.request, session) : messages.request;
        const issue = (query: string) => ticket ?? tickets.issue(toSession(request, caller, query), path);
        proceed({ ...messages, request, response: withTickets(messages, path, issue) }, true);
      }
    };
    this.#load()
      .then(serveWith, (error: unknown) => denyHop(messages, ownerStoreFailed(error)))
      .catch(() => messages.response.destroy());
  }

  async #tokenOf(request: RequestHead): Promise<string | undefined> {
    const upload = request.method === 'POST' ? uploadOf(request) : undefined;
    if (upload?.ticket === undefined) return undefined;
    await this.prepare();
    return this.#tickets?.open(upload.ticket, upload.path)?.token;
  }

  async #load(): Promise<UploadTickets> {
    this.#tickets ??= new UploadTickets(await this.#store.secret());
    return this.#tickets;
  }
}

function uploadOf({ target }: RequestHead): UploadRequest | undefined {
  if (!UPLOAD_PATH.test(target)) return undefined;
  const [path = '', query] = target.split(/\?(.*)/s);
  const ticket = new URLSearchParams(query).get(TICKET_PARAMETER) ?? undefined;
  return UPLOAD_PATH.test(path) ? { path, ticket } : undefined;
}

function toSession({ target, fields }: RequestHead, { user, token }: Caller, query: string): UploadSession {
  const hasTokenAsKey = Boolean(stripToken(target, fields, token)?.keyPlaces.length);
  const isRelayed = fieldValue(fields, AGENT_HEADERS) !== undefined;
  return {
    user,
    query,
    token: isRelayed ? undefined : token,
    borrowsKey: hasTokenAsKey || borrowsKey(fields, target),
  };
}

/** Every chunk borrows the key if its upload did, because only then does the file get an owner. */
function toChunk(request: RequestHead, session: UploadSession): RequestHead {
  const fields: Fields = session.borrowsKey
    ? [...withoutFields(request.fields, [KEY_HEADER]), KEY_HEADER, KEY_PLACEHOLDER]
    : request.fields;
  return { ...request, target: request.target.replace(/\?.*/s, () => session.query), fields };
}

function withTickets({ response }: Messages, path: string, issue: (query: string) => string): CallerResponse {
  const edited = new CallerResponse(response);
  edited.editFields((fields) =>
    editUploadUrls(
      withoutFields(fields, [ID_HEADER]),
      path,
      (url) => `${url.origin}${url.pathname}?${TICKET_PARAMETER}=${issue(url.search)}`,
    ),
  );
  return edited;
}
