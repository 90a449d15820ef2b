import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { TextSpool } from '../../../../sidecar/steps/model-tools/text-spool.ts';

it('returns exactly what was appended since it was last drained', async () => {
  const lengths = fc.array(fc.oneof(fc.nat(5_000), fc.constantFrom(4_096, 32_768, 70_000, 200_000)));
  const spool = new TextSpool();
  await fc.assert(
    fc.property(lengths, (all) => {
      const texts = all.map((length, at) => ''.padEnd(length, `${at}\xff\0`));
      for (const text of texts) spool.append(text);
      expect(spool.length).toBe(texts.join('').length);
      expect(spool.drain() === texts.join('')).toBe(true);
    }),
  );
});
