// Serves the requests whose responses change who owns what: creations, polls, extensions and deletions. Such a
// response is buffered, so that an object's owner is durable before its creator learns its id.

import type { CapacityShare } from '../../../../core/common/caller-share.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { isMap, type JsonObject, mapOf } from '../../../protocol/json/json.ts';
import { BufferedResponse, MAX_RESULT_BYTES } from '../../../transport/buffered-response.ts';
import type { Crossing } from '../../http/boundary.ts';
import { fetchBuffered, isSuccess, parseBody } from './buffered-fetch.ts';
import { type FollowUp, toLookup, toRemoval } from './follow-ups.ts';

const UNREADABLE = `the provider's response is not a JSON object of at most ${MAX_RESULT_BYTES} bytes; use your own API key for this call`;

/** Updates the records from a successful response. */
type Recorder = (body: JsonObject) => Promise<void>;

/** The object after a change, or `rejected` if it is unchanged. It is `unknown` if the provider may have changed it. */
type ChangeOutcome = JsonObject | 'rejected' | 'unknown';

export class OwnedResponses {
  readonly #crossing: Crossing;
  readonly #memory: CapacityShare;

  /** `memory` is the caller's share for buffered responses. */
  constructor(crossing: Crossing, memory: CapacityShare) {
    this.#crossing = crossing;
    this.#memory = memory;
  }

  /**
   * Passes a request about an existing object. If it succeeds, its response waits for `record`.
   * @throws The error of `record` (as a rejection). Nothing has been sent then.
   */
  async passAndRecord(record: Recorder): Promise<void> {
    const { messages } = this.#crossing;
    // Only the results inside a batch can overflow, and they name no new object.
    const response = await fetchBuffered(this.#crossing, this.#memory, () => messages.response);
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
   * Like `passAndRecord`, for a request that creates an object. It also rejects if the response cannot be read,
   * because that may have the id.
   */
  async passCreation(record: Recorder): Promise<void> {
    const { messages } = this.#crossing;
    let hasOverflowed = false;
    const response = await fetchBuffered(this.#crossing, this.#memory, () => {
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

  /** Passes a request that changes an object. Its response waits for `record`, which is called however the request ends. */
  async passChange(record: (outcome: ChangeOutcome) => Promise<void>): Promise<void> {
    const { messages } = this.#crossing;
    if (!messages.connection.isOpen) return record('rejected');
    const response = await fetchBuffered(this.#crossing, this.#memory, () => messages.response);
    if (response === undefined) return record('unknown');
    try {
      if (messages.response.hasBegun) return await record('unknown');
      if (isSuccess(response)) await record(mapOf(parseBody(response)));
      else await record(response.status < 500 ? 'rejected' : 'unknown');
      response.sendTo(messages.response);
    } finally {
      response.release();
    }
  }

  /** Deletes or cancels the object that the request has created, if possible. Resolves to whether it is gone. */
  async remove(id: string): Promise<boolean> {
    const removal = toRemoval(this.#crossing, id);
    const isDone = removal !== undefined && (await this.#send(removal, isSuccess));
    // An object that is only cancelled stays at the provider.
    return isDone && removal.messages.request.method === 'DELETE';
  }

  /** Asks the provider about the request's cache, or a result file of its batches. Resolves to `{}` if it does not say. */
  async describe(id: string): Promise<JsonObject | 'gone'> {
    const lookup = toLookup(this.#crossing, id);
    if (lookup === undefined) return {};
    return this.#send(lookup, (response) => {
      if (response.status === 404) return 'gone';
      return isSuccess(response) ? mapOf(parseBody(response)) : {};
    });
  }

  /** Like `describe`, but a failed lookup becomes the response to the request. It then resolves to undefined. */
  async describeOrRespond(id: string): Promise<JsonObject | undefined> {
    const lookup = toLookup(this.#crossing, id);
    if (lookup === undefined) return {};
    const client = this.#crossing.messages.response;
    return this.#send(lookup, (response) => {
      if (!response.isWhole) return void client.destroy();
      return isSuccess(response) ? mapOf(parseBody(response)) : void response.sendTo(client);
    });
  }

  async #send<Result>(
    { messages, target }: FollowUp,
    read: (response: BufferedResponse) => Result,
  ): Promise<Result> {
    const ended = Promise.withResolvers<string>();
    const response = new BufferedResponse(this.#memory, {
      overflowed: () => undefined,
      ended: ended.resolve,
    });
    this.#crossing.pass({ ...messages, response }, target);
    await ended.promise;
    try {
      return read(response);
    } finally {
      response.release();
    }
  }
}
