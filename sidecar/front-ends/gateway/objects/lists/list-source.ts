// Reads the pages of one caller's list from the provider.

import type { CapacityShare } from '../../../../../core/common/caller-share.ts';
import { Problem } from '../../../../../lib/runtime/problem.ts';
import { isMap, type JsonObject } from '../../../../protocol/json/json.ts';
import { type BufferedResponse, MAX_RESULT_BYTES } from '../../../../transport/buffered-response.ts';
import { NO_BYTES } from '../../../../transport/http1/body-piece.ts';
import { type Fields, NO_FIELDS, withoutFields } from '../../../../transport/http1/fields.ts';
import { IncomingBody } from '../../../../transport/http1/incoming-body.ts';
import type { Crossing } from '../../../http/boundary.ts';
import { fetchBuffered, isSuccess, parseBody } from '../buffered-fetch.ts';
import type { ListPace } from './list-pace.ts';
import { type Page, toPage } from './pages.ts';

const TOO_LARGE = `the provider's list is not a JSON object of at most ${MAX_RESULT_BYTES} bytes; request a smaller page`;

/** Ends a list whose caller has disconnected, or has been sent the provider's error. */
export class ListEnded extends Error {}

/** Each method that reads rejects with a ListEnded, or with a Problem if the response is unreadable. */
export class ListSource {
  readonly #crossing: Crossing;
  readonly #memory: CapacityShare;
  readonly #pace: ListPace;
  readonly #path: string;
  readonly #search: string;
  #fields: Fields = NO_FIELDS;

  /** `memory` is the caller's share for buffered responses. */
  constructor(crossing: Crossing, memory: CapacityShare, pace: ListPace) {
    this.#crossing = crossing;
    this.#memory = memory;
    this.#pace = pace;
    [this.#path = '', this.#search = ''] = crossing.target.pathAndQuery.split(/\?(.*)/s);
  }

  /** A copy of the caller's query. */
  get query(): URLSearchParams {
    return new URLSearchParams(this.#search);
  }

  /** Passes the caller's own request. */
  async firstPage(): Promise<Page> {
    return this.#toPage(await this.#fetch(this.#crossing));
  }

  async page(query: URLSearchParams): Promise<Page> {
    return this.#toPage(await this.#fetchFurther(query));
  }

  /** Like `page`, but resolves to undefined instead of sending an error to the caller. */
  async tryPage(query: URLSearchParams): Promise<Page | undefined> {
    const response = await this.#fetchFurther(query);
    return isSuccess(response) ? this.#toPage(response) : undefined;
  }

  /** Responds to the caller, with the headers of the latest page. */
  send(page: JsonObject): void {
    const { response } = this.#crossing.messages;
    const body = Buffer.from(JSON.stringify(page));
    response.begin(200, [
      ...withoutFields(this.#fields, ['content-length', 'etag']),
      'content-length',
      String(body.length),
    ]);
    response.end(body);
  }

  async #fetchFurther(query: URLSearchParams): Promise<BufferedResponse> {
    const { messages, target, upstream } = this.#crossing;
    await this.#pace.wait(upstream.name, messages.connection);
    return this.#fetch({
      messages: { ...messages, body: IncomingBody.of(NO_BYTES) },
      target: { ...target, pathAndQuery: `${this.#path}?${query}` },
    });
  }

  async #fetch(request: Pick<Crossing, 'messages' | 'target'>): Promise<BufferedResponse> {
    const response = await fetchBuffered(this.#crossing, this.#memory, () => undefined, request);
    if (response === undefined) throw new ListEnded();
    response.release();
    return response;
  }

  #toPage(response: BufferedResponse): Page {
    if (!isSuccess(response)) {
      response.sendTo(this.#crossing.messages.response);
      throw new ListEnded();
    }
    const body = parseBody(response);
    if (!isMap(body)) throw new Problem('UNAVAILABLE', TOO_LARGE);
    this.#fields = response.fields;
    return toPage(body);
  }
}
