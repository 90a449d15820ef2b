import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Fields } from '../../../sidecar/transport/http1/fields.ts';
import { MaskedResponse } from '../../../sidecar/upstream/keyed-dispatcher.ts';

const KEY = 'sk-sk-0123456789sk';

/**
 * Returns the headers and body chunks that the caller receives. The last chunk is sent together with the end of the
 * body.
 */
function pass(pieces: readonly string[], { status = 200, key = KEY, fields = [] as Fields } = {}) {
  const got = { fields, pieces: [] as string[] };
  const take = (data: Buffer): void => void got.pieces.push(data.toString('latin1'));
  const ignore = (): void => undefined;
  const onHead = (head: { readonly fields: Fields }): void =>
    void Object.assign(got, { fields: head.fields });
  const masked = new MaskedResponse(
    { onSent: ignore, onError: ignore, onHead, onData: take, onEnd: take },
    key,
  );
  masked.onHead({ status, reason: '', fields });
  const bytes = pieces.map((piece) => Buffer.from(piece, 'latin1'));
  for (const piece of bytes.slice(0, -1)) masked.onData(piece);
  masked.onEnd(bytes.at(-1) ?? Buffer.alloc(0), []);
  return got;
}

it('masks the API key in a body for any chunking', async () => {
  const parts = fc.array(fc.constantFrom(KEY, KEY.slice(0, -1), KEY.slice(2), 'sk-', 's', '\xff', '\n'));
  await fc.assert(
    fc.property(parts, fc.array(fc.nat(100)), (chosen, cuts) => {
      const body = chosen.join('');
      const ends = [0, ...cuts.toSorted((a, b) => a - b), body.length + 100];
      const pieces = ends.slice(1).map((end, at) => body.slice(ends[at], end));
      expect(pass(pieces).pieces.join('')).toBe(body.replaceAll(KEY, '*'.repeat(KEY.length)));
    }),
    { numRuns: 1_000 },
  );
});

it('forwards a stream event without waiting for the next', () => {
  expect(pass(['data: sk-\n\n', 'data: 2\n\n', '']).pieces).toEqual(['data: sk-\n\n', 'data: 2\n\n', '']);
});

it('an API key that is an ordinary word is masked in errors but not in model output', () => {
  const bodies = [200, 401].map((status) => pass(['say anything'], { status, key: 'anything' }).pieces);
  expect(bodies).toEqual([['say anything'], ['say ********']]);
});

it('drops the body of a compressed error', () => {
  const fields = ['Content-Encoding', 'gzip', 'Content-Length', '4', 'Retry-After', '1'];
  expect(pass(['ab', 'cd'], { status: 403, fields })).toEqual({ fields: ['Retry-After', '1'], pieces: [''] });
});
