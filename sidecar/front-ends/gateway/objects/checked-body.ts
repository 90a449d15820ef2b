// Reads the body of a request that borrows the gateway's key, and finds the stored objects that it refers to.

import type { Denial } from '../../../../core/denial/denial.ts';
import { inSlices, type Steps } from '../../../../lib/runtime/slices.ts';
import { denial, malformed } from '../../../call/denials.ts';
import type { ResponseMemory } from '../../../protocol/response/response-memory.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { fieldValue, withoutFields } from '../../../transport/http1/fields.ts';
import { IncomingBody } from '../../../transport/http1/incoming-body.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import type { Crossing } from '../../http/boundary.ts';
import { BODY_HEADERS } from '../../http/header-pass.ts';
import type { KeyRoute } from '../../http/key-routes.ts';
import { readWholeBody } from '../../http/parsed-body.ts';
import { isGoogle, isJsonStart, StrictQuoting } from './readable-json.ts';
import { findInForm, findInJson, MAX_REFERENCES, type References } from './references.ts';

export const NOT_READABLE = malformed(
  `The gateway must check which stored objects a request refers to: send JSON in UTF-8 as application/json, or a multipart form without encoded parts, and name at most ${MAX_REFERENCES.sealable} objects.`,
);

/** `decoded` is the body without its compression. */
type CheckedBody =
  | { readonly kind: 'read'; readonly decoded: Buffer; readonly references: References }
  | { readonly kind: 'unreadable'; readonly denial: Denial };

/** A request whose body has been searched. `room` accounts for the memory of its response. */
export type CheckedRequest = {
  readonly route: KeyRoute;
  readonly body: CheckedBody;
  readonly room: ResponseMemory;
};

const NO_BODY: CheckedBody = {
  kind: 'read',
  decoded: NO_BYTES,
  references: { sealable: [], owned: new Set(), runsCode: false, runsInBackground: false },
};

/** Calls `done` once, unless the request has ended first. The body can then be read again from `messages`. */
export function checkBody(crossing: Crossing, route: KeyRoute, done: (body: CheckedBody) => void): void {
  const { messages, maxBodyBytes: maxBytes, deny } = crossing;
  if (messages.request.framing === 0 || route.kind === 'part') {
    done(NO_BODY);
    return;
  }
  const fail = (sent: Buffer | undefined, reason: Denial): void => {
    if (sent !== undefined) messages.body.push(sent, true);
    done({ kind: 'unreadable', denial: reason });
  };
  readWholeBody(messages, maxBytes, (body) => {
    if (body.kind === 'too-large') fail(body.body, tooLarge(maxBytes));
    else if (body.kind === 'denied') deny(messages, body.denial);
    else {
      const { decoded, sent } = body;
      inSlices(find(decoded, crossing), messages.connection, (references) => {
        if (references === undefined) return fail(sent, NOT_READABLE);
        messages.body.push(sent, true);
        done({ kind: 'read', decoded, references });
      });
    }
  });
}

/** Returns the request with another body, which is not compressed. */
export function withBody(messages: Messages, bytes: Buffer): Messages {
  const body = IncomingBody.of(bytes);
  body.gate = messages.body.gate;
  const fields = withoutFields(messages.request.fields, BODY_HEADERS);
  return { ...messages, body, request: { ...messages.request, fields, framing: bytes.length } };
}

function* find(bytes: Buffer, crossing: Crossing): Steps<References | undefined> {
  const contentType = fieldValue(crossing.messages.request.fields, 'content-type') ?? '';
  if (/^multipart\//i.test(contentType) && !isJsonStart(bytes))
    return yield* findInForm(bytes, contentType, crossing.caller.user);
  if (bytes.length > 0 && /urlencoded|utf-?7/i.test(contentType)) return undefined;
  return yield* findInMessage(bytes, crossing);
}

/** Searches a JSON body or a WebSocket's event. Returns undefined if the upstream could read it differently. */
export function* findInMessage(bytes: Buffer, { caller, upstream }: Crossing): Steps<References | undefined> {
  const isJson = bytes.length === 0 || isJsonStart(bytes);
  const isReadable = isJson && (!isGoogle(upstream) || (yield* new StrictQuoting().read(bytes)));
  return isReadable ? yield* findInJson(bytes, caller.user) : undefined;
}

function tooLarge(maxBytes: number): Denial {
  return denial(
    'TOO_LARGE',
    'BODY_TOO_LARGE',
    `The request body is larger than ${maxBytes} bytes, so the gateway cannot check which stored objects it refers to: send less, or raise --max-body (FLYBALL_MAX_BODY).`,
  );
}
