// Parses the head of a request or response (RFC 9112). Anything ambiguous is treated as malformed.

import { METHODS } from '../../../lib/runtime/node-http.ts';
import { detached, type Fields, fieldValue, parseFields } from './fields.ts';

/** How a body ends: after a number of bytes, at its last chunk, or with the connection. */
export type BodyFraming = number | 'chunked' | 'until-close';

export type RequestHead = {
  readonly method: string;
  /** The request target. It is printable ASCII, and is not validated further. */
  readonly target: string;
  /** Whether the client speaks HTTP/1.0, which has no chunked encoding or informational responses. */
  readonly isHttp10: boolean;
  readonly fields: Fields;
  readonly framing: Exclude<BodyFraming, 'until-close'>;
  /** Whether the connection may be reused for another request. */
  readonly keepsAlive: boolean;
  /** The protocols to which the client wants to switch. */
  readonly upgrade: string | undefined;
  /** The Expect header in lower case. */
  readonly expectation: string | undefined;
  /** Set by a gateway, and never by the parser. */
  readonly authenticated?: Authenticated;
};

/** Where a caller has reached a gateway. `prefix` is the path that a proxy has removed, such as `/ai`, or empty. */
export type CallerAddress = { readonly origin: string; readonly prefix: string };

/** What a gateway has established about the sender of a request. */
export type Authenticated = {
  readonly user: string;
  readonly claims: Readonly<Record<string, unknown>>;
  /** The API key headers that carried the sender's token, in lower case, and `?` if the query did. */
  readonly tokenPlaces: readonly string[];
  /** The address at which the sender reached the gateway; undefined if the request came through a relay. */
  readonly address: CallerAddress | undefined;
  /** Whether the credential has been revoked since. A task, which outlasts its request, then ends. */
  readonly isRevoked?: () => boolean;
  /** Set for a WebSocket, whose calls may outlast the credential. Returns why it is no longer valid, if so. Never rejects. */
  readonly recheck?: () => string | undefined | Promise<string | undefined>;
  /** Set for a WebSocket. Returns whether a replica that it passes through is draining, or other callers need its place. */
  readonly mustClose?: () => boolean;
  /** Set if the gateway can serve the chunks of an upload that this request begins. */
  readonly hasTickets?: boolean;
};

/** What a path of the sidecar must begin with in the response to this request. */
export function pathPrefixOf({ authenticated }: RequestHead): string {
  return authenticated?.address?.prefix ?? '';
}

export type ResponseHead = {
  readonly status: number;
  readonly reason: string;
  readonly fields: Fields;
};

/** A response head, plus the framing information that the connection needs. */
export type FramedResponseHead = ResponseHead & {
  readonly framing: BodyFraming;
  readonly keepsAlive: boolean;
};

const KNOWN_METHODS: ReadonlySet<string> = new Set(METHODS);
const REQUEST_LINE = /^([A-Z-]+) ([\x21-\x7e]+) HTTP\/1\.([01])\r\n/;
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: ([\t\x20-\x7e\x80-\xff]*))?\r\n/;
/** Matches a content length of up to fifteen digits, which a double represents exactly. */
const LENGTH = /^0*\d{1,15}$/;
const CLOSE = listing('close');
const KEEP_ALIVE = listing('keep-alive');
const UPGRADE = listing('upgrade');

/** Parses a request head, or returns undefined if it is malformed. `text` must end with the empty line. */
export function parseRequestHead(text: string): RequestHead | undefined {
  const [, method = '', target = '', minor] = REQUEST_LINE.exec(text) ?? [];
  const fields = KNOWN_METHODS.has(method) ? parseFields(text) : undefined;
  if (fields === undefined) return undefined;
  const isHttp10 = minor === '0';
  const framing = declaredFraming(fields);
  if (framing === 'malformed' || (isHttp10 && framing === 'chunked')) return undefined;
  const connection = fieldValue(fields, 'connection') ?? '';
  return {
    method,
    target: detached(target),
    isHttp10,
    fields,
    framing: framing ?? 0,
    keepsAlive: keepsAlive(connection, isHttp10),
    upgrade: UPGRADE.test(connection) ? fieldValue(fields, 'upgrade') : undefined,
    expectation: isHttp10 ? undefined : fieldValue(fields, 'expect')?.toLowerCase(),
  };
}

/** Parses the head of the response to a request with this method. Returns undefined if it is malformed. */
export function parseResponseHead(text: string, method: string): FramedResponseHead | undefined {
  const [, minor, code, reason = ''] = STATUS_LINE.exec(text) ?? [];
  const fields = code === undefined ? undefined : parseFields(text);
  if (fields === undefined) return undefined;
  const declared = responseFraming(fields);
  if (declared === 'malformed') return undefined;
  const status = Number(code);
  const framing = hasResponseBody(method, status) ? (declared ?? 'until-close') : 0;
  // If a response declares a body where none is permitted, the body might still arrive. The connection is therefore not
  // reused.
  const isKept =
    framing === (declared ?? 0) && keepsAlive(fieldValue(fields, 'connection') ?? '', minor === '0');
  return { status, reason, fields, framing, keepsAlive: isKept };
}

/** Whether a body follows the head of a response, regardless of its headers (RFC 9112, 6.3). */
export function hasResponseBody(method: string, status: number): boolean {
  return method !== 'HEAD' && status >= 200 && status !== 204 && status !== 304;
}

/**
 * Returns the framing that the headers declare, or undefined. A repeated header is malformed, because its values are
 * joined with a comma.
 */
export function declaredFraming(fields: Fields): number | 'chunked' | 'malformed' | undefined {
  const length = fieldValue(fields, 'content-length');
  const coding = fieldValue(fields, 'transfer-encoding');
  if (coding !== undefined)
    return length === undefined && coding.toLowerCase() === 'chunked' ? 'chunked' : 'malformed';
  if (length === undefined) return undefined;
  return LENGTH.test(length) ? Number(length) : 'malformed';
}

/**
 * Returns the framing of a response. Faulty gateways send `chunked` twice, or `identity`. Node's clients accept both,
 * and neither makes the end of the body ambiguous.
 */
function responseFraming(fields: Fields): ReturnType<typeof declaredFraming> {
  const declared = declaredFraming(fields);
  if (declared !== 'malformed' || fieldValue(fields, 'content-length') !== undefined) return declared;
  const coding = fieldValue(fields, 'transfer-encoding') ?? '';
  if (/^chunked, *chunked$/i.test(coding)) return 'chunked';
  return coding.toLowerCase() === 'identity' ? undefined : declared;
}

function keepsAlive(connection: string, isHttp10: boolean): boolean {
  return !CLOSE.test(connection) && (!isHttp10 || KEEP_ALIVE.test(connection));
}

function listing(token: string): RegExp {
  return new RegExp(`(?:^|,)[ \\t]*${token}[ \\t]*(?:,|$)`, 'i');
}
