import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { embeddings } from '../../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { StructureSearch } from '../../../../sidecar/protocol/read-response/structure-search.ts';
import { cutsOf } from '../cuts.ts';
import { factsWith, PLAIN, readThrough } from '../transcript.ts';

const numbers = fc.nat(120).map((count) => `${'-0.25, '.repeat(count)}1e-7`);

it('finds the same bytes as a regular expression, near and far', async () => {
  const text = fc.array(fc.oneof(numbers, fc.constantFrom(...'"{}[]:,'))).map((parts) => parts.join(''));
  await fc.assert(
    fc.property(text, fc.integer({ min: 1, max: 9 }), (given, period) => {
      const search = new StructureSearch(Buffer.from(given));
      for (let pos = 0; pos <= given.length; pos += 1) {
        const needsCommas = pos % period === 0;
        const expected = pos + given.slice(pos).search(needsCommas ? /["{}[\]:,]|$/ : /["{}[\]:]|$/);
        pos = search.next(pos, needsCommas);
        expect(pos).toBe(expected);
      }
    }),
  );
});

it('lets the usage of embeddings be read, for any order of fields and any chunking', async () => {
  const data = fc
    .array(numbers)
    .map((vectors) => vectors.map((each) => `{"embedding":[${each}],"usage":{"total_tokens":1}}`));
  const chunks = data
    .map((items) => [`"data":[${items}]`, '"model":"small"', '"usage":{"total_tokens":42}', '"took":0.5'])
    .chain((members) => fc.shuffledSubarray(members, { minLength: members.length }))
    .chain((members) => cutsOf(Buffer.from(`{${members}}`)));
  await fc.assert(
    fc.property(chunks, (given) => {
      const { usage } = readThrough(embeddings.createUsageReader(factsWith(), PLAIN), given);
      expect(usage).toMatchObject({ inputTokens: 42, model: 'small' });
    }),
  );
});
