import { describe, expect, it } from 'vitest';
import { fieldsAt } from '../../../core/policy/fields.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { UNSUPPORTED } from '../../../core/policy/support.ts';
import { placesOf, problemsOf, withLimit, withRate, withSpec } from './policies.ts';

/** Each use of what is not supported yet: the document has this one problem and no other. */
const ROWS: readonly (readonly [path: string, document: unknown, fragment: string])[] = [
  ['spec.priority', withSpec({ priority: 'Critical' }), 'priorities'],
  ['spec.priority', withSpec({ priority: 'High' }), 'priorities'],
  ['spec.priority', withSpec({ priority: 'Low' }), 'priorities'],
  ['spec.priority', withSpec({ priority: 'Background' }), 'priorities'],
];

describe('what is valid and not enforced yet', () => {
  it.each(ROWS)('is refused at %s, never accepted and ignored', (path, document, fragment) => {
    const parsed = parsePolicy(document);
    expect(problemsOf(parsed)).toEqual([
      {
        path,
        kind: 'unsupported',
        value: expect.stringMatching(/./),
        message: expect.stringMatching(`^not supported yet: .*${fragment}`),
      },
    ]);
  });

  it('has a row of this table for every row of the list', () => {
    const covered = ROWS.map(([path]) => path);
    for (const { field, refused } of UNSUPPORTED) {
      const uses = covered.filter((path) => path === field).length;
      expect(`${field}: ${uses}`).toBe(`${field}: ${refused === 'any' ? 1 : refused.length}`);
    }
  });

  it('is reported beside what is invalid', () => {
    const document = withSpec({ mode: 'Off', priority: 'High' });
    expect(placesOf(parsePolicy(document))).toEqual(['invalid spec.mode', 'unsupported spec.priority']);
  });

  it('names only fields that the description has', () => {
    for (const { field } of UNSUPPORTED) {
      const end = field.lastIndexOf('.');
      expect(fieldsAt('RateLimitPolicy', field.slice(0, Math.max(0, end)))).toContain(field.slice(end + 1));
    }
  });
});

describe('explicit defaults are accepted:', () => {
  it.each([
    ['priority', withSpec({ priority: 'Normal' })],
    ['anomaly', withSpec({ anomaly: { action: 'Off' } })],
    ['strict', withRate({ strict: false })],
    ['match', withLimit({ match: {} })],
  ])('%s', (_, document) => {
    expect(parsePolicy(document).kind).toBe('valid');
  });
});
