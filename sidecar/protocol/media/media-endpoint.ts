// Builds an `Endpoint` from a function that computes a call's cost from its request fields.

import { UNREADABLE_MODEL } from '../../../core/call/call.ts';
import type { Quote } from '../../../core/prices/quote.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { runToCompletion, type Steps } from '../../../lib/runtime/slices.ts';
import { toModelCall } from '../model-call.ts';
import type { CallFacts, Endpoint, ParsedRequest, UsageReader } from '../protocol.ts';
import { toId } from '../read-request/request-fields.ts';
import { createFieldReader, type FieldNames, type MediaFields } from './media-fields.ts';

const MAX_MODEL_LENGTH = 256;

/** The information parsed from a request's fields. */
export type MediaRequest = {
  readonly model: string;
  readonly otherModels?: CallFacts['otherModels'];
  readonly quote: Quote;
  readonly stream?: boolean;
  readonly user?: string | undefined;
};

export type MediaApi<Name extends string> = FieldNames<Name> &
  Pick<Endpoint, 'createUsageReader'> & {
    /** Parses the fields. Returns undefined if one that affects the price is invalid. */
    read(fields: MediaFields<Name>): MediaRequest | undefined;
  };

const UNREADABLE: MediaRequest = {
  model: UNREADABLE_MODEL,
  quote: {
    why: 'The body is not plain JSON or multipart/form-data with one valid value for each field, so its price cannot be read: send it as the official SDK does.',
  },
};

/**
 * Creates the endpoint. It never rejects a body, because the provider may accept one that cannot be parsed here. Such a
 * body becomes a call of unknown cost.
 */
export function mediaEndpoint<Name extends string>(api: MediaApi<Name>): Endpoint {
  const readFields = createFieldReader(api);
  function* parseContent(body: Buffer, contentType: string): Steps<ParsedRequest> {
    const fields = yield* readFields(body, contentType);
    const request = fields && api.read(fields);
    const isReadable =
      request !== undefined && toPrintable(request.model, MAX_MODEL_LENGTH) === request.model;
    const { model, otherModels, quote, stream = false, user = '' } = isReadable ? request : UNREADABLE;
    const call = toModelCall({
      model,
      otherModels,
      quote,
      user: toId(user),
      session: undefined,
      maxOutputTokens: undefined,
      features: undefined,
    });
    return { kind: 'parsed', facts: { calls: [call], stream, background: false, body, isTiedToModel: true } };
  }
  return {
    parseContent,
    parseRequest: (body) => runToCompletion(parseContent(body, '')),
    createUsageReader: api.createUsageReader,
  };
}

const EMPTY = Buffer.alloc(0);

/** The usage reader for a response that reports no usage, such as audio. */
export const NO_REPORT: UsageReader = {
  outputBytes: 0,
  push: (chunk) => chunk,
  end: () => EMPTY,
  usage: () => undefined,
};
