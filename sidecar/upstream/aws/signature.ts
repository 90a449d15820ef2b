// AWS Signature Version 4: reads a client's signature, and computes signatures with AWS's own library.

import { createHash, createHmac, hash, webcrypto } from 'node:crypto';
import { SignatureV4 } from '@smithy/signature-v4';
import { type Fields, fieldValue } from '../../http1/fields.ts';

export type AwsKeys = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
};

/** What a signature is for. */
export type SigningScope = {
  readonly region: string;
  readonly service: string;
  /** The names of the headers that it covers, in lower case. */
  readonly headerNames: readonly string[];
};

export type ClientSignature = SigningScope & {
  readonly accessKeyId: string;
  readonly date: Date;
  /** 64 hexadecimal digits. */
  readonly value: string;
};

/** A request as a signature covers it. `target` is the path and query as they are sent. */
export type SignedParts = {
  readonly method: string;
  readonly host: string;
  readonly target: string;
  readonly fields: Fields;
  readonly bodyHash: string;
};

/** The header in which a client may repeat the hash of the body. */
export const BODY_HASH = 'x-amz-content-sha256';

const AUTHORIZATION =
  /^AWS4-HMAC-SHA256 Credential=([^/\s,]{1,128})\/\d{8}\/([a-z0-9-]{1,32})\/([a-z0-9-]{1,32})\/aws4_request, ?SignedHeaders=([\w:;.-]+), ?Signature=([0-9a-f]{64})$/;
const DATE = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;

/** A larger body is hashed on another thread. */
const MAX_HASHED_AT_ONCE_BYTES = 256 * 1_024;

/** Undefined if the headers hold no well-formed signature. */
export function readSignature(fields: Fields): ClientSignature | undefined {
  const [, accessKeyId = '', region = '', service = '', names = '', value] =
    AUTHORIZATION.exec(fieldValue(fields, 'authorization') ?? '') ?? [];
  const written = fieldValue(fields, 'x-amz-date') ?? '';
  const date = new Date(DATE.test(written) ? written.replace(DATE, '$1-$2-$3T$4:$5:$6Z') : Number.NaN);
  if (value === undefined || Number.isNaN(date.getTime())) return undefined;
  return { accessKeyId, region, service, headerNames: names.split(';'), date, value };
}

/** The SHA-256 of a body, in hexadecimal digits. */
export async function hashBody(body: Buffer): Promise<string> {
  if (body.length <= MAX_HASHED_AT_ONCE_BYTES) return hash('sha256', body);
  return Buffer.from(await webcrypto.subtle.digest('SHA-256', body as Buffer<ArrayBuffer>)).toString('hex');
}

/** The headers that sign the request: `authorization`, `x-amz-date`, and the session token if the keys have one. */
export async function sign(
  request: SignedParts,
  { region, service, headerNames }: SigningScope,
  credentials: AwsKeys,
  signingDate: Date,
): Promise<Fields> {
  const [path = '', query] = request.target.split(/\?(.*)/);
  const signer = new SignatureV4({ credentials, region, service, sha256: Sha256, applyChecksum: false });
  // The library takes the hash of the body from this header, whether it is signed or not.
  const headers = { ...headersOf(request, headerNames), [BODY_HASH]: request.bodyHash };
  const signed = await signer.sign(
    { method: request.method, protocol: '', hostname: '', path, query: toQuery(query), headers },
    {
      signingDate,
      signableHeaders: new Set(headerNames),
      unsignableHeaders: new Set([BODY_HASH]),
    },
  );
  return ['authorization', 'x-amz-date', 'x-amz-security-token'].flatMap((name) => {
    const value = signed.headers[name];
    return value === undefined ? [] : [name, value];
  });
}

function headersOf({ host, fields }: SignedParts, names: readonly string[]): Record<string, string> {
  const values = new Map<string, string>();
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at]?.toLowerCase() ?? '';
    if (names.includes(name))
      values.set(name, `${values.has(name) ? `${values.get(name)},` : ''}${fields[at + 1]}`);
  }
  // A client of HTTP/2 signs the host under its name there.
  for (const name of ['host', ':authority']) if (names.includes(name)) values.set(name, host);
  return Object.fromEntries(values);
}

function toQuery(text = ''): Record<string, string[]> {
  const parameters = new URLSearchParams(text);
  return Object.fromEntries([...parameters.keys()].map((name) => [name, parameters.getAll(name)]));
}

/** SHA-256, or its HMAC, in the form that the library takes. */
export class Sha256 {
  readonly #hash: ReturnType<typeof createHash | typeof createHmac>;

  constructor(secret?: string | ArrayBuffer | ArrayBufferView) {
    this.#hash =
      secret === undefined ? createHash('sha256') : createHmac('sha256', secret as string | Uint8Array);
  }

  update(data: string | ArrayBuffer | ArrayBufferView): void {
    this.#hash.update(data as string | Uint8Array); // The library passes nothing else.
  }

  digest(): Promise<Uint8Array> {
    return Promise.resolve(this.#hash.digest());
  }
}
