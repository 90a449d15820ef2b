import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type LabelSet,
  matchesLabels,
  type Requirement,
  type Selector,
  toSelectorText,
} from '../../../../core/policy/value/selector.ts';

const KEYS = ['app', 'tier', 'toString'];
const VALUES = ['', 'a', 'b'];

const anyRequirement: fc.Arbitrary<Requirement> = fc.oneof(
  fc.record({
    operator: fc.constantFrom('In' as const, 'NotIn' as const),
    key: fc.constantFrom(...KEYS),
    values: fc.subarray(VALUES, { minLength: 1 }),
  }),
  fc.record({
    operator: fc.constantFrom('Exists' as const, 'DoesNotExist' as const),
    key: fc.constantFrom(...KEYS),
  }),
);
const anySelector = fc.array(anyRequirement, { maxLength: 3 });
const anyLabels: fc.Arbitrary<LabelSet> = fc.dictionary(fc.constantFrom(...KEYS), fc.constantFrom(...VALUES));

/** The set of label values that satisfy a requirement. Undefined represents an absent label. */
function allowed(requirement: Requirement): ReadonlySet<string | undefined> {
  const given = 'values' in requirement ? requirement.values : [];
  switch (requirement.operator) {
    case 'In':
      return new Set(given);
    case 'NotIn':
      return new Set([undefined, ...VALUES.filter((value) => !given.includes(value))]);
    case 'Exists':
      return new Set(VALUES);
    case 'DoesNotExist':
      return new Set([undefined]);
  }
}

describe('a selector', () => {
  it('matches only when all of its requirements do', async () => {
    await fc.assert(
      fc.property(anySelector, anyLabels, (selector, labels) => {
        const entries = new Map(Object.entries(labels));
        const expected = selector.every((one) => allowed(one).has(entries.get(one.key)));
        expect(matchesLabels(selector, labels)).toBe(expected);
      }),
    );
  });

  it.each<[Requirement, LabelSet, boolean]>([
    [{ operator: 'In', key: 'app', values: ['a', 'b'] }, { app: 'b' }, true],
    [{ operator: 'In', key: 'app', values: ['a', 'b'] }, { app: 'c' }, false],
    [{ operator: 'In', key: 'app', values: [''] }, {}, false],
    [{ operator: 'NotIn', key: 'app', values: ['a'] }, { app: 'a' }, false],
    [{ operator: 'NotIn', key: 'app', values: ['a'] }, {}, true],
    [{ operator: 'Exists', key: 'app' }, { app: '' }, true],
    [{ operator: 'Exists', key: 'toString' }, {}, false],
    [{ operator: 'DoesNotExist', key: 'app' }, { app: '' }, false],
    [{ operator: 'DoesNotExist', key: 'app' }, { tier: 'x' }, true],
  ])('follows Kubernetes semantics: %o against %o is %s', (requirement, labels, holds) => {
    expect(matchesLabels([requirement], labels)).toBe(holds);
  });

  it('is formatted in kubectl syntax', () => {
    const selector: Selector = [
      { operator: 'In', key: 'app', values: ['review'] },
      { operator: 'In', key: 'tier', values: ['a', 'b'] },
      { operator: 'NotIn', key: 'zone', values: ['x'] },
      { operator: 'NotIn', key: 'region', values: ['x', 'y'] },
      { operator: 'Exists', key: 'team' },
      { operator: 'DoesNotExist', key: 'canary' },
    ];
    expect(toSelectorText(selector)).toBe('app=review,tier in (a,b),zone!=x,region notin (x,y),team,!canary');
    expect(toSelectorText([])).toBe('');
  });
});
