// The body of a model call: read whole, decoded for reading, parsed; forwarded as it came, unless it must ask for usage.

import type { Refusal } from '../../core/refusal.ts';
import { malformed } from '../call/refusals.ts';
import { fieldValue } from '../http1/fields.ts';
import type { Messages } from '../http1/request-handler.ts';
import { decodeRequestBody, toCoding } from '../protocol/content-encoding.ts';
import type { Endpoint, RequestFacts } from '../protocol/protocol.ts';

export type ParsedBody =
  /** `asking`: of a compressed request whose stream has no usage unless it is asked for, the same with the decoded body. */
  | {
      readonly kind: 'parsed';
      readonly facts: RequestFacts;
      readonly decoded: Buffer;
      readonly asking?: RequestFacts | undefined;
    }
  | { readonly kind: 'refused'; readonly refusal: Refusal }
  /** It is larger than is read. `body` is all of it where it came whole and is larger only when it is decoded; else it is still to be sent. */
  | { readonly kind: 'too-large'; readonly body: Buffer | undefined };

/**
 * Reads and parses; calls `done` once, unless the caller leaves first. `maxBytes` bounds the body as sent and as decoded. Of a
 * declared length above it nothing is asked for.
 */
export function readParsedBody(
  { request, body }: Messages,
  endpoint: Endpoint,
  maxBytes: number,
  done: (parsed: ParsedBody) => void,
): void {
  if (body.framing !== 'chunked' && body.framing > maxBytes) {
    done({ kind: 'too-large', body: undefined });
    return;
  }
  const encoding = fieldValue(request.fields, 'content-encoding') ?? '';
  body.watch(() => {
    const isTooLarge = body.waitingBytes > maxBytes;
    if (!isTooLarge && !body.isComplete) return;
    body.unwatch();
    if (isTooLarge) done({ kind: 'too-large', body: undefined });
    else parseBody(body.take(), endpoint, { encoding, maxBytes }, done);
  }, maxBytes);
}

function parseBody(
  body: Buffer,
  endpoint: Endpoint,
  { encoding, maxBytes }: { readonly encoding: string; readonly maxBytes: number },
  done: (parsed: ParsedBody) => void,
): void {
  if (toCoding(encoding) === 'identity') {
    done(toParsed(endpoint, body, body));
    return;
  }
  void decodeRequestBody(body, encoding, maxBytes).then((decoded) => {
    if (decoded.kind === 'decoded') done(toParsed(endpoint, decoded.body, body));
    else if (decoded.kind === 'too-large') done({ kind: 'too-large', body });
    else done(refused(malformed(decoded.problem)));
  });
}

/** Parses what was decoded; what is sent is `sent`, unless it could be read as it came. */
function toParsed(endpoint: Endpoint, decoded: Buffer, sent: Buffer): ParsedBody {
  const parsed = endpoint.parseRequest(decoded);
  if (parsed.kind === 'invalid') return refused(malformed(parsed.problem));
  if (decoded === sent) return { kind: 'parsed', facts: parsed.facts, decoded };
  const facts = { ...parsed.facts, output: undefined };
  return {
    kind: 'parsed',
    facts: { ...facts, body: sent, usageSplice: undefined },
    decoded,
    asking: facts.usageSplice && facts,
  };
}

function refused(refusal: Refusal): ParsedBody {
  return { kind: 'refused', refusal };
}
