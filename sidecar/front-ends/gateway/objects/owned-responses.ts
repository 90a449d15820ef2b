// Serves the requests whose responses change or reveal who owns what: creations, polls, deletions and lists. Such a
// response is buffered, so that an object's owner is durable before its creator learns its id.

import type { CapacityShare } from '../../../../core/common/caller-share.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { isMap, type JsonObject, mapOf, parseExactly } from '../../../protocol/json/json.ts';
import { BufferedResponse, MAX_RESULT_BYTES } from '../../../transport/buffered-response.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { withoutFields } from '../../../transport/http1/fields.ts';
import { IncomingBody } from '../../../transport/http1/incoming-body.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import type { Crossing } from '../../http/boundary.ts';
import { ownersUnavailable } from './object-denials.ts';
import { createdMsOf, idOf, mayBeUnrecorded, resultFilesOf } from './object-fields.ts';
import { nextQueryOf, type Page, toOwnPage, toPage } from './own-list.ts';
import type { Owners } from './owners.ts';
import { toRemoval } from './removal.ts';

/** The number of pages that one request for a list may read. */
const MAX_PAGES = 100;

const TOO_LARGE = `the provider's list is not a JSON object of at most ${MAX_RESULT_BYTES} bytes; request a smaller page`;
const TOO_LONG = `the next ${MAX_PAGES} pages of the list have only objects of other users; filter the list, or fetch your objects by id`;

const UNREADABLE = `the provider's response is not a JSON object of at most ${MAX_RESULT_BYTES} bytes; use your own API key for this call`;

/** Updates the records from a successful response. */
type Recorder = (body: JsonObject) => Promise<void>;

export class OwnedResponses {
  readonly #crossing: Crossing;
  readonly #owners: Owners;
  readonly #memory: CapacityShare;

  /** `memory` is the caller's share for buffered responses. */
  constructor(crossing: Crossing, owners: Owners, memory: CapacityShare) {
    this.#crossing = crossing;
    this.#owners = owners;
    this.#memory = memory;
  }

  /**
   * Passes a request about an existing object. If it succeeds, its response waits for `record`.
   * @throws The error of `record` (as a rejection). Nothing has been sent then.
   */
  async passAndRecord(record: Recorder): Promise<void> {
    const { messages, target } = this.#crossing;
    // Only the results inside a batch can overflow, and they name no new object.
    const response = await this.#fetch(messages, target, () => messages.response);
    if (response === undefined) return;
    try {
      if (messages.response.hasBegun) return;
      // Deleting an object that has expired frees its record too.
      const isGone = response.status === 404 && messages.request.method === 'DELETE';
      if (isSuccess(response) || isGone) await record(mapOf(parseBody(response)));
      response.sendTo(messages.response);
    } finally {
      response.release();
    }
  }

  /**
   * Like `passAndRecord`, for a request that creates an object. It also rejects if the response cannot be read, because
   * that may have the id.
   */
  async passCreation(record: Recorder): Promise<void> {
    const { messages, target } = this.#crossing;
    let hasOverflowed = false;
    const response = await this.#fetch(messages, target, () => {
      hasOverflowed = true;
      return undefined;
    });
    if (response === undefined) return;
    try {
      // The steps of a resumable upload have no body, except for the last one.
      const body = isSuccess(response) && response.body.length > 0 ? parseBody(response) : {};
      if (hasOverflowed || !isMap(body)) throw new Problem('UNAVAILABLE', UNREADABLE);
      if (isSuccess(response)) await record(body);
      response.sendTo(messages.response);
    } finally {
      response.release();
    }
  }

  /** Deletes or cancels the object that the request has created, if possible. Resolves to whether it is gone. */
  async remove(id: string): Promise<boolean> {
    const removal = toRemoval(this.#crossing, id);
    if (removal === undefined) return false;
    const ended = Promise.withResolvers<string>();
    const response = new BufferedResponse(this.#memory, {
      overflowed: () => undefined,
      ended: ended.resolve,
    });
    this.#crossing.pass({ ...removal.messages, response }, removal.target);
    await ended.promise;
    response.release();
    return removal.deletes && isSuccess(response);
  }

  /**
   * Passes a request for a list, and responds with the first page that has objects for the caller.
   * @throws Problem (as a rejection) if the owners are unavailable. Nothing has been sent then.
   */
  async passList(): Promise<void> {
    const { messages, target, deny } = this.#crossing;
    const [path = '', search] = target.pathAndQuery.split(/\?(.*)/s);
    const asked = new URLSearchParams(search);
    let fetched = await this.#fetchPage(messages, target);
    const size = fetched?.page.items.length ?? 0;
    for (let pages = 1; fetched !== undefined; pages += 1) {
      const { page, response } = fetched;
      const shown = await this.#shownOf(page);
      const query = shown.length === 0 ? nextQueryOf(page, asked) : undefined;
      if (query === undefined)
        return sendEdited(messages, response, toOwnPage(page, shown, { query: asked, size }));
      if (pages === MAX_PAGES) return deny(messages, ownersUnavailable(TOO_LONG));
      const next = { ...messages, body: IncomingBody.of(NO_BYTES) };
      fetched = await this.#fetchPage(next, { ...target, pathAndQuery: `${path}?${query}` });
    }
  }

  /** Resolves to undefined if the request has ended instead, for example with the provider's error. */
  async #fetchPage(
    messages: Messages,
    target: Crossing['target'],
  ): Promise<{ readonly page: Page; readonly response: BufferedResponse } | undefined> {
    const response = await this.#fetch(messages, target, () => undefined);
    if (response === undefined) return undefined;
    response.release();
    const body = isSuccess(response) ? parseBody(response) : undefined;
    if (isMap(body)) return { page: toPage(body), response };
    if (isSuccess(response)) this.#crossing.deny(messages, ownersUnavailable(TOO_LARGE));
    else response.sendTo(messages.response);
    return undefined;
  }

  /** The caller's own objects, and those that all callers share. */
  async #shownOf(page: Page): Promise<JsonObject[]> {
    const { user } = this.#crossing.caller;
    const items = page.items.filter((item) => !this.#owners.isUnsaved(idOf(item) ?? ''));
    const owners = await this.#owners.find(items.flatMap((item) => idOf(item) ?? []));
    const ownerOf = (item: JsonObject) => owners.get(idOf(item) ?? '');
    await this.#owners.claimUnowned(
      items.filter((item) => ownerOf(item) === user).flatMap(resultFilesOf),
      user,
    );
    return items.filter((item) => this.#isVisibleTo(user, item, ownerOf(item)));
  }

  #isVisibleTo(user: string, item: JsonObject, owner: string | undefined): boolean {
    if (owner !== undefined) return owner === user;
    // An object without an owner is shared, unless the provider may have created it for someone, or its owner may not be
    // stored yet.
    return !mayBeUnrecorded(item) && !this.#owners.isRecent(createdMsOf(item));
  }

  /** Resolves to undefined if the request was aborted or the response broke off. Otherwise it must be released. */
  #fetch(
    messages: Messages,
    target: Crossing['target'],
    overflowed: () => Messages['response'] | undefined,
  ): Promise<BufferedResponse | undefined> {
    const client = this.#crossing.messages.response;
    const { promise, resolve } = Promise.withResolvers<BufferedResponse | undefined>();
    const response: BufferedResponse = new BufferedResponse(this.#memory, {
      overflowed,
      ended: (how) => {
        client.keepsAlive &&= response.keepsAlive;
        if (how === 'broken') {
          response.release();
          client.destroy();
        }
        resolve(how === 'broken' ? undefined : response);
      },
    });
    // The provider completes a request that it has received. Without the response, a new object would have no owner.
    let isDispatched = false;
    const onDispatch = (): void => {
      isDispatched = true;
    };
    client.on('close', () => {
      const mayCreate = messages.request.method === 'POST' && isDispatched && messages.body.isComplete;
      if (!mayCreate || !response.isKeeping) response.destroy();
    });
    if (messages.connection.isOpen) this.#crossing.pass({ ...messages, response }, target, { onDispatch });
    else response.destroy();
    return promise;
  }
}

function isSuccess({ status }: BufferedResponse): boolean {
  return status >= 200 && status < 300;
}

/** The response is never compressed, because the sidecar masks the lent key in it. */
function parseBody({ body }: BufferedResponse): unknown {
  return parseExactly(body.toString());
}

function sendEdited({ response }: Messages, { status, fields }: BufferedResponse, page: JsonObject): void {
  const body = Buffer.from(JSON.stringify(page));
  response.begin(status, [
    ...withoutFields(fields, ['content-length', 'etag']),
    'content-length',
    String(body.length),
  ]);
  response.end(body);
}
