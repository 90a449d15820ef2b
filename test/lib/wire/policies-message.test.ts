import { describe, expect, it } from 'vitest';
import { readPolicies, toPoliciesMessage } from '../../../lib/wire/policies-message.ts';

describe('policies', () => {
  const message = toPoliciesMessage({ revision: 3, documents: ['{"a":1}', '{"b":2}'] });

  it('come with the digest that the contract describes', () => {
    // printf '{"a":1}\n{"b":2}\n' | sha256sum
    expect(message.digest).toBe('3881dc2ee848fe04d776737c86afbc783e482e7c5be6431d3aab36fa8fa2c928');
    expect(readPolicies(message)).toEqual({ revision: 3, documents: ['{"a":1}', '{"b":2}'] });
  });

  it.each([
    ['changed', ['{"a":1}', '{"b":3}']],
    ['cut', ['{"a":1}']],
    ['joined', ['{"a":1}\n{"b":2}', '']],
  ])('that were %s in transit are rejected', (_how, documents) => {
    expect(() => readPolicies({ ...message, documents })).toThrow(/^digest /);
  });
});
