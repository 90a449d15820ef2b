// Parses and computes AWS Signature Version 4 signatures. Tests compare the results with AWS's own library. That
// library is not used here, because it takes longer than the rest of the call.

import { createHmac, createSecretKey, hash, type KeyObject, webcrypto } from 'node:crypto';
import { rememberLast } from '../../../core/common/remember-last.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';

export type AwsKeys = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
};

/** The credential scope of a signature. */
export type SigningScope = {
  readonly region: string;
  readonly service: string;
  /** The signed header names, in lower case. */
  readonly headerNames: readonly string[];
};

export type ClientSignature = SigningScope & {
  readonly accessKeyId: string;
  /** The signing time, in `x-amz-date` format. */
  readonly time: string;
  readonly wallMs: number;
  /** The signature, as 64 hexadecimal digits. */
  readonly value: string;
};

/** The signed parts of a request. `target` is the path and query as they are sent. */
export type SignedParts = {
  readonly method: string;
  readonly host: string;
  readonly target: string;
  readonly fields: Fields;
  readonly bodyHash: string;
};

/** The header in which a client may repeat the hash of the body. */
export const BODY_HASH = 'x-amz-content-sha256';

const ALGORITHM = 'AWS4-HMAC-SHA256';
const AUTHORIZATION =
  /^AWS4-HMAC-SHA256 Credential=([^/\s,]{1,128})\/\d{8}\/([a-z0-9-]{1,32})\/([a-z0-9-]{1,32})\/aws4_request, ?SignedHeaders=([\w:;.-]+), ?Signature=([0-9a-f]{64})$/;
const TIME = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;
const NOT_NORMAL = /\/[./]/;

/** The largest body that is hashed synchronously. A larger one is hashed on another thread. */
const MAX_HASHED_AT_ONCE_BYTES = 256 * 1_024;

/** Parses the client's signature. Returns undefined if it is missing or malformed. */
export function readSignature(fields: Fields): ClientSignature | undefined {
  const [, accessKeyId = '', region = '', service = '', names = '', value] =
    AUTHORIZATION.exec(fieldValue(fields, 'authorization') ?? '') ?? [];
  const time = fieldValue(fields, 'x-amz-date') ?? '';
  const wallMs = parseTime(time);
  if (value === undefined || Number.isNaN(wallMs)) return undefined;
  return { accessKeyId, region, service, headerNames: names.split(';'), time, wallMs, value };
}

/** The SHA-256 of a body, in hexadecimal digits. */
export async function hashBody(body: Buffer): Promise<string> {
  if (body.length <= MAX_HASHED_AT_ONCE_BYTES) return hash('sha256', body);
  return Buffer.from(await webcrypto.subtle.digest('SHA-256', body as Buffer<ArrayBuffer>)).toString('hex');
}

/**
 * Returns the headers that sign the request: `authorization`, `x-amz-date`, and the session token if the keys have one.
 * The signature always covers the last two.
 */
export function sign(request: SignedParts, scope: SigningScope, keys: AwsKeys, time: string): Fields {
  const own = ['x-amz-date', time];
  if (keys.sessionToken) own.push('x-amz-security-token', keys.sessionToken);
  const { lines, names } = toCanonicalHeaders(request, scope.headerNames, own);
  const canonical = `${request.method}\n${toCanonicalTarget(request.target)}\n${lines}\n${names}\n${request.bodyHash}`;
  const purpose = `${time.slice(0, 8)}/${scope.region}/${scope.service}/aws4_request`;
  const text = `${ALGORITHM}\n${time}\n${purpose}\n${hash('sha256', canonical)}`;
  const value = createHmac('sha256', signingKey(keys, purpose)).update(text).digest('hex');
  const credential = `Credential=${keys.accessKeyId}/${purpose}`;
  return ['authorization', `${ALGORITHM} ${credential}, SignedHeaders=${names}, Signature=${value}`, ...own];
}

/** Formats a time for `x-amz-date`. */
export function toSigningTime(wallMs: number): string {
  return formatSeconds(Math.floor(wallMs / 1_000));
}

const formatSeconds = rememberLast((seconds: number) =>
  new Date(seconds * 1_000).toISOString().replaceAll(/[-:]|\.000/g, ''),
);

const parseTime = rememberLast((time: string) =>
  TIME.test(time) ? Date.parse(time.replace(TIME, '$1-$2-$3T$4:$5:$6Z')) : Number.NaN,
);

/** Caches the latest signing key of each identity. Deriving one takes four HMACs, and it is valid for a day. */
const derived = new WeakMap<AwsKeys, { readonly purpose: string; readonly key: KeyObject }>();

function signingKey(keys: AwsKeys, purpose: string): KeyObject {
  const last = derived.get(keys);
  if (last?.purpose === purpose) return last.key;
  let bytes = Buffer.from(`AWS4${keys.secretAccessKey}`);
  for (const part of purpose.split('/')) bytes = createHmac('sha256', bytes).update(part).digest();
  const key = createSecretKey(bytes);
  derived.set(keys, { purpose, key });
  return key;
}

/** Returns the canonical headers. `own` replaces the request's headers of the same names. */
function toCanonicalHeaders(request: SignedParts, covered: readonly string[], own: Fields) {
  const values = valuesOf(request.fields, covered);
  for (const name of covered) {
    // An HTTP/2 client signs the host as `:authority`.
    if (name === 'host' || name === ':authority') values.set(name, request.host);
    if (name === BODY_HASH) values.set(name, request.bodyHash);
  }
  for (let at = 0; at < own.length; at += 2) values.set(own[at] ?? '', own[at + 1] ?? '');
  const names = [...values.keys()].sort();
  let lines = '';
  for (const name of names) lines += `${name}:${values.get(name)}\n`;
  return { lines, names: names.join(';') };
}

function valuesOf(fields: Fields, names: readonly string[]): Map<string, string> {
  const values = new Map<string, string>();
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at]?.toLowerCase() ?? '';
    if (!names.includes(name)) continue;
    const value = (fields[at + 1] ?? '').trim().replaceAll(/\s+/g, ' ');
    values.set(name, values.has(name) ? `${values.get(name)},${value}` : value);
  }
  return values;
}

/** The canonical target: the path, encoded a second time, followed by the sorted query. */
function toCanonicalTarget(target: string): string {
  const at = target.indexOf('?');
  const path = at < 0 ? target : target.slice(0, at);
  const line = encode(NOT_NORMAL.test(path) ? normalize(path) : path).replaceAll('%2F', '/');
  if (at < 0) return `${line}\n`;
  // A space sorts before any character that `encode` produces, so a name sorts before longer names that start with it.
  const pairs = [...new URLSearchParams(target.slice(at))].map(
    ([name, value]) => `${encode(name)} ${encode(value)}`,
  );
  return `${line}\n${pairs.sort().join('&').replaceAll(' ', '=')}`;
}

/** The path without empty segments and dot segments. */
function normalize(path: string): string {
  const segments: string[] = [];
  for (const segment of path.split('/')) {
    if (segment === '..') segments.pop();
    else if (segment !== '' && segment !== '.') segments.push(segment);
  }
  return `/${segments.join('/')}${segments.length > 0 && path.endsWith('/') ? '/' : ''}`;
}

function encode(text: string): string {
  return encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
