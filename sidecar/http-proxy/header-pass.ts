// One pass over the headers of a message: what is forwarded, and what we need to know.

import { detached, type Fields, fieldValue, withoutFields } from '../http1/fields.ts';
import { type HeaderRoles, ROLES, type Role } from '../identity/header-roles.ts';

/** What one pass over a request's headers yields. */
export type RequestHeaders = {
  /** Alternating names and values for the upstream. */
  readonly forwarded: string[];
  /** Lower-case lookup of the headers that must be single, and of the one that names the client. */
  readonly single: ReadonlyMap<string, string>;
  /** The first header that came twice although it must be single; undefined = none. */
  readonly repeated: { readonly name: string; readonly role: 'identity' | 'reading' } | undefined;
  /** Position of accept-encoding's value in `forwarded`; -1 when absent. */
  acceptEncodingAt: number;
};

/**
 * Reads a request's raw headers (alternating names and values). Our own headers and the one that carries user tokens
 * never reach the upstream.
 */
export function readRequestHeaders(
  raw: readonly string[],
  roles: HeaderRoles,
  tokenHeader: string,
): RequestHeaders {
  const pass = new RequestPass(namedByConnection(raw), roles, tokenHeader);
  for (let i = 0; i + 1 < raw.length; i += 2) pass.take(raw[i] as string, raw[i + 1] as string);
  return pass;
}

/** Say something of one body. */
const OF_THE_BODY = ['content-encoding', 'content-md5', 'content-digest', 'digest', 'idempotency-key'];

/** The headers of the same request with another body, which is not compressed. */
export function forOtherBody(headers: RequestHeaders): RequestHeaders {
  return withForwarded(headers, withoutFields(headers.forwarded, OF_THE_BODY));
}

/** The headers of the same request, of which the upstream gets these. */
export function withForwarded(headers: RequestHeaders, forwarded: string[]): RequestHeaders {
  const nameAt = forwarded.findIndex((name, at) => at % 2 === 0 && name.toLowerCase() === 'accept-encoding');
  return { ...headers, forwarded, acceptEncodingAt: nameAt < 0 ? -1 : nameAt + 1 };
}

class RequestPass implements RequestHeaders {
  readonly forwarded: string[] = [];
  readonly single = new Map<string, string>();
  repeated: RequestHeaders['repeated'] = undefined;
  acceptEncodingAt = -1;
  readonly #named: ReadonlySet<string> | undefined;
  readonly #roles: HeaderRoles;
  readonly #tokenHeader: string;

  constructor(named: ReadonlySet<string> | undefined, roles: HeaderRoles, tokenHeader: string) {
    this.#named = named;
    this.#roles = roles;
    this.#tokenHeader = tokenHeader;
  }

  take(name: string, value: string): void {
    const lower = name.toLowerCase();
    const isToken = lower === this.#tokenHeader;
    const role = isToken ? 'identity' : this.#roles.get(lower);
    if (role === 'identity' || role === 'reading') {
      if (this.single.has(lower)) this.repeated ??= { name: lower, role };
      this.single.set(lower, role === 'identity' ? detached(value) : value);
    }
    if (role === 'client') this.single.set(lower, detached(value));
    if (!isToken && !staysHere(lower, role, this.#named)) this.#forward(name, value, role);
  }

  #forward(name: string, value: string, role: Role | undefined): void {
    if (role === 'accept-encoding') {
      if (this.acceptEncodingAt >= 0) {
        this.forwarded[this.acceptEncodingAt] += `, ${value}`;
        return;
      }
      this.acceptEncodingAt = this.forwarded.length + 1;
    }
    const kept = role === 'baggage' ? withoutOurBaggage(value) : value;
    if (kept !== undefined) this.forwarded.push(name, kept);
  }
}

/** Servers that read headers as variables of an environment take `-` and `_` for the same. */
const OURS = /^flyball[-_]/;

/** Headers of one connection, those that its Connection header names, and ours. */
function staysHere(lower: string, role: Role | undefined, named: ReadonlySet<string> | undefined): boolean {
  return role === 'hop' || (lower[0] === 'f' && OURS.test(lower)) || named?.has(lower) === true;
}

/** What one pass over an answer's headers yields. */
export type AnswerHeaders = {
  /** Alternating names and values for the caller, without content-length. */
  readonly forwarded: string[];
  readonly contentType: string;
  readonly contentEncoding: string;
  /** The declared length in bytes; undefined when the answer is chunked or ends with the connection. */
  readonly contentLength: string | undefined;
};

/** Reads the headers or the trailers of an answer; names are forwarded in lower case. Nobody but us may speak as flyball. */
export function readAnswerHeaders(fields: Fields): AnswerHeaders {
  const forwarded: string[] = [];
  const named = namedByConnection(fields);
  let contentType: string | undefined;
  let contentEncoding: string | undefined;
  let contentLength: string | undefined;
  for (let i = 0; i + 1 < fields.length; i += 2) {
    const name = (fields[i] as string).toLowerCase();
    const value = fields[i + 1] as string;
    if (name === 'content-type') contentType ??= value;
    else if (name === 'content-encoding') contentEncoding ??= value;
    else if (name === 'content-length') contentLength ??= value;
    if (!staysHere(name, ROLES.get(name), named)) forwarded.push(name, value);
  }
  return { forwarded, contentType: contentType ?? '', contentEncoding: contentEncoding ?? '', contentLength };
}

/** Headers that Connection headers name besides the usual ones; undefined where there are only the usual ones. */
function namedByConnection(fields: Fields): Set<string> | undefined {
  const value = fieldValue(fields, 'connection');
  return value === undefined || value === 'keep-alive' || value === 'close'
    ? undefined
    : new Set(tokens(value));
}

function tokens(value: string): string[] {
  return value
    .toLowerCase()
    .split(',')
    .map((token) => token.trim());
}

/** Undefined when nothing is left. */
function withoutOurBaggage(value: string): string | undefined {
  const kept = value
    .split(',')
    .filter((member) => !member.trimStart().toLowerCase().startsWith('flyball.'))
    .join(',');
  return kept.trim() === '' ? undefined : kept;
}
