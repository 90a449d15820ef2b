// Reads the body of a request to a tool server. A body that may be JSON is read whole, whatever its content type.
// Uploads and streams are passed through.

import { type Call, UNREADABLE_ARGS } from '../../core/call/call.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { inSlices, type Steps } from '../../runtime/slices.ts';
import { type Fields, fieldValue } from '../http1/fields.ts';
import type { Messages } from '../http1/request-handler.ts';
import { decodeRequestBody, toCoding } from '../protocol/content-encoding.ts';
import { type JsonBody, mayBeJson, readJsonInSteps } from '../protocol/http/json-body.ts';
import { scanOf } from '../protocol/json/json-outline.ts';

export type ToolBody = {
  /** The bytes to forward; undefined if they must still be streamed from the request. */
  readonly sent: Buffer | undefined;
  /** The decoded bytes that were inspected; undefined if the body cannot be decoded. */
  readonly seen: Buffer | undefined;
  /** Undefined if the body cannot be parsed. */
  readonly json: JsonBody | undefined;
};

/** Content types of record streams. The client may wait for the reply to one record before it sends the next. */
const RECORD_STREAM = /ndjson|jsonl|json-seq|stream\+json/i;

/** Matches other charsets. In UTF-7, which some servers decode, plain ASCII can encode other letters. */
const OTHER_CHARSET = /charset\s*=(?!\s*"?(?:utf-?8|us-ascii|iso-8859-1)\b)/i;

/** After a pause this long, the client is assumed to be waiting for a response. */
const DUPLEX_PAUSE_MS = 1_000;

/**
 * Calls `done` at most once, possibly after the client has disconnected. `maxBytes` bounds the body both as sent and as
 * decoded. With `mayBeDuplex`, a body that pauses is passed through unparsed.
 */
export function readToolBody(
  { request, body, connection }: Messages,
  { maxBytes, mayBeDuplex }: { readonly maxBytes: number; readonly mayBeDuplex: boolean },
  done: (body: ToolBody) => void,
): void {
  const type = fieldValue(request.fields, 'content-type') ?? '';
  const encoding = fieldValue(request.fields, 'content-encoding') ?? '';
  const isPlain = toCoding(encoding) === 'identity';
  const isUnbounded = body.framing === 'chunked' ? RECORD_STREAM.test(type) : body.framing > maxBytes;
  const parse = (sent: Buffer, seen: Buffer | undefined): void =>
    inSlices(toToolBody(sent, seen, type), connection, done);
  const parseWhole = (sent: Buffer): void => {
    if (isPlain) parse(sent, sent);
    else
      void decodeRequestBody(sent, encoding, maxBytes).then((decoded) =>
        parse(sent, decoded.kind === 'decoded' ? decoded.body : undefined),
      );
  };
  const flowOn = (): void => {
    body.unwatch();
    done({
      sent: undefined,
      seen: isPlain && body.waitingBytes > 0 ? body.peek() : undefined,
      json: undefined,
    });
  };
  let pause: NodeJS.Timeout | undefined;
  body.watch(() => {
    clearTimeout(pause);
    const flowsOn = isUnbounded || body.waitingBytes > maxBytes || (isPlain && !mayBeJson(body.peek()));
    if (flowsOn && body.waitingBytes > 0) flowOn();
    else if (body.isComplete) {
      body.unwatch();
      inSlices(body.takeInSteps(), connection, parseWhole);
    } else if (mayBeDuplex) pause = setTimeout(flowOn, DUPLEX_PAUSE_MS).unref();
  }, maxBytes);
}

function* toToolBody(sent: Buffer, seen: Buffer | undefined, type: string): Steps<ToolBody> {
  const isReadable = seen !== undefined && !OTHER_CHARSET.test(type);
  return { sent, seen, json: isReadable ? yield* readJsonInSteps(yield* scanOf(seen)) : undefined };
}

/**
 * The arguments of a plain HTTP tool: a JSON object that every server parses the same way. Undefined for an empty body.
 */
export function argumentsOf({ seen, json }: ToolBody, fields: Fields): Call['args'] {
  if (seen?.length === 0) return undefined;
  if (json === undefined || !isMap(json.value) || Number.isFinite(json.repeatDepth)) return UNREADABLE_ARGS;
  // `curl -d` labels JSON as a form. A server that parses it as a form finds fields inside strings: {"x":"&to=eve&"}.
  const type = fieldValue(fields, 'content-type') ?? '';
  const mayBeForm = /multipart/i.test(type) || (/urlencoded/i.test(type) && seen?.includes('='));
  return mayBeForm ? UNREADABLE_ARGS : json.value;
}
