// Compares the sidecar's signatures with those of AWS's own library, for arbitrary requests.

import { createHash, createHmac, hash } from 'node:crypto';
import { SignatureV4 } from '@smithy/signature-v4';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { readSignature, sign, toSigningTime } from '../../../../sidecar/upstream/aws/signature.ts';
import { AGENT_KEYS, ROLE_KEYS } from './mock/signature.ts';

/** SHA-256, or its HMAC, in the form that the library takes. */
function sha256(secret?: string | Uint8Array) {
  const digest = secret === undefined ? createHash('sha256') : createHmac('sha256', secret);
  return { update: (data: Uint8Array) => digest.update(data), digest: async () => digest.digest() };
}

const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 8 });
const word = textOf('a', 'B', '-', '.', '~', '!', '*', "'", '(', '%3A', '%2F', ':', '+', '=', ' ', 'é');

const requests = fc.record({
  method: fc.constantFrom('GET', 'POST'),
  path: fc
    .array(fc.oneof(word, fc.constantFrom('', '.', '..')), { maxLength: 5 })
    .map((all) => `/${all.join('/')}`),
  query: fc.array(fc.tuple(word, word), { maxLength: 4 }),
  headers: fc.array(
    fc.tuple(
      fc.constantFrom('X-Amz-A', 'x-amz-a', 'x-amz-a-b', 'Content-Type', 'unsigned'),
      textOf('a', ' ', '\t', ','),
    ),
    { maxLength: 5 },
  ),
  body: fc.string(),
  // Reuse keys across days and regions, to detect a stale cached signing key.
  keys: fc.constantFrom(AGENT_KEYS, ROLE_KEYS),
  region: fc.constantFrom('eu-west-1', 'us-east-1'),
  wallMs: fc.integer({ min: 1_798_761_000_000, max: 1_798_762_000_000 }),
});

function toLists(pairs: readonly (readonly [string, string])[]): Record<string, string[]> {
  const lists = [...Map.groupBy(pairs, ([name]) => name)];
  return Object.fromEntries(lists.map(([name, all]) => [name, all.map(([, value]) => value)]));
}

it("every signature matches the library's and can be parsed back", () =>
  fc.assert(
    fc.property(requests, async ({ method, path, query, headers, body, keys, region, wallMs }) => {
      const covered = toLists(headers.map(([name, value]) => [name.toLowerCase(), value.trim()]));
      delete covered.unsigned;
      const library = new SignatureV4({
        credentials: keys,
        region,
        service: 'bedrock',
        applyChecksum: false,
        sha256: sha256 as never,
      });
      const joined = Object.entries(covered).map(([name, values]) => [name, values.join()]);
      const { headers: expected } = await library.sign(
        {
          method,
          protocol: '',
          hostname: '',
          path,
          query: toLists(query),
          headers: { host: 'h', ...Object.fromEntries(joined) },
          body,
        },
        { signingDate: new Date(wallMs) },
      );
      const target = query.length === 0 ? path : `${path}?${new URLSearchParams(query)}`;
      const parts = { method, host: 'h', target, fields: headers.flat(), bodyHash: hash('sha256', body) };
      const scope = { region, service: 'bedrock', headerNames: ['host', ...Object.keys(covered)] };
      const fields = sign(parts, scope, keys, toSigningTime(wallMs));
      expect(fields).toEqual(
        ['authorization', 'x-amz-date', 'x-amz-security-token'].flatMap((name) =>
          name in expected ? [name, expected[name]] : [],
        ),
      );
      expect(readSignature(fields)).toMatchObject({ region, wallMs: wallMs - (wallMs % 1_000) });
    }),
  ));
