import { describe, expect, it } from 'vitest';
import { readPolicies, toPoliciesMessage } from '../../../lib/wire/policies-message.ts';

describe('a policies message', () => {
  const message = toPoliciesMessage({ revision: 3, documents: ['{"a":1}', '{"b":2}'] });

  it('carries a SHA-256 digest of its documents', () => {
    // printf '{"a":1}\n{"b":2}\n' | sha256sum
    expect(message.digest).toBe('3881dc2ee848fe04d776737c86afbc783e482e7c5be6431d3aab36fa8fa2c928');
    expect(readPolicies(message)).toEqual({ revision: 3, documents: ['{"a":1}', '{"b":2}'] });
  });

  it.each([
    ['changed', ['{"a":1}', '{"b":3}']],
    ['cut', ['{"a":1}']],
    ['joined', ['{"a":1}\n{"b":2}', '']],
  ])('is rejected if its documents were %s in transit', (_how, documents) => {
    expect(() => readPolicies({ ...message, documents })).toThrow(/^digest /);
  });
});
