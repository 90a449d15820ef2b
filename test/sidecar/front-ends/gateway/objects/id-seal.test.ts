import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { IdSeal, isSealed } from '../../../../../sidecar/front-ends/gateway/objects/id-seal.ts';

const seal = new IdSeal(Buffer.alloc(32, 1));
const RESPONSE = `resp_${'0123456789'.repeat(5)}`;

describe('a sealed id', () => {
  it('opens only for its user, and only with its secret', async () => {
    const other = new IdSeal(Buffer.alloc(32, 2));
    const ids = fc.oneof(fc.stringMatching(/^[!-~]{1,80}$/), fc.stringMatching(/^[a-z]{1,5}_[\da-f]{0,50}$/));
    await fc.assert(
      fc.property(ids, (id) => {
        const sealed = seal.seal(id, 'ann');
        expect(isSealed(sealed)).toBe(true);
        expect([seal.open(sealed, 'ann'), seal.open(sealed, 'ben'), other.open(sealed, 'ann')]).toEqual([
          id,
          undefined,
          undefined,
        ]);
      }),
    );
  });

  it("keeps its kind, fits OpenAI's 64 characters, and hides the provider's id", () => {
    expect(seal.seal(RESPONSE, 'ann')).toMatch(/^resp_[\w-]{1,59}$/);
    expect(seal.seal(RESPONSE, 'ann')).not.toContain('0123456789');
  });

  it('is the same in every release, because programs store it', () => {
    expect(seal.seal(RESPONSE, 'ann')).toBe('resp_fb1h2VxVMySTiBazFNGGoV9Wn9p_9yQ_ykWq3iN_pdvi4dwMjA2xoA');
  });

  it('does not open as another kind of object', () => {
    expect(seal.open(seal.seal(RESPONSE, 'ann').replace('resp_', 'conv_'), 'ann')).toBeUndefined();
  });
});
