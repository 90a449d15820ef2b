import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { renderJsonSchema } from '../../../core/policy/json-schema.ts';
import { parsePolicies, parsePolicy } from '../../../core/policy/parse.ts';
import type { PolicyProblem } from '../../../core/policy/policy.ts';
import { mutants, placesIn, toJson } from './mutated-policies.ts';
import { problemsOf, withLimit } from './policies.ts';
import { fitsSchema } from './schema-check.ts';
import { canCount, matches, units, writtenPolicies } from './written-policies.ts';

const schema = JSON.parse(renderJsonSchema());

/** Whether the message is ours rather than the schema library's, and within the length limit. */
function isExplained({ path, value, message }: PolicyProblem): boolean {
  return (
    value.length <= 80 &&
    !path.includes('undefined') &&
    /^(must|may not|cannot|is|has|requires|does|duplicates|matches|contains|references|sets|exceeds|would)/.test(
      message,
    ) &&
    // Errors in an expression use the expression language's own wording.
    (path.endsWith('.when') || !/Invalid|Too |Unrecognized|expected|undefined|\[object/.test(message))
  );
}

describe('parsePolicy', () => {
  it('returns the same result for equivalent spellings of a valid policy', async () => {
    await fc.assert(
      fc.property(writtenPolicies, fc.boolean(), ({ raw, meant }, asJson) => {
        const parsed = parsePolicy(asJson ? toJson(raw) : raw);
        expect(parsed.kind === 'valid' ? parsed.policy : parsed).toStrictEqual(meant);
      }),
      { numRuns: 200 },
    );
  });

  it('rejects a match only when no call can satisfy it', async () => {
    await fc.assert(
      fc.property(units, matches, (unit, match) => {
        const bound = unit === 'Concurrency' ? { rates: undefined, max: 5 } : {};
        const parsed = parsePolicy(withLimit({ unit, match, ...bound }));
        expect(parsed.kind).toBe(canCount(unit, match) ? 'valid' : 'invalid');
      }),
      { numRuns: 500 },
    );
  });

  it('either accepts a mutated policy or explains every error that it reports', async () => {
    let invalid = 0;
    await fc.assert(
      fc.property(mutants, (document) => {
        const parsed = parsePolicy(document);
        if (parsed.kind === 'valid') return;
        invalid++;
        expect(parsed.problems).not.toEqual([]);
        expect(parsed.problems.filter((problem) => !isExplained(problem))).toEqual([]);
      }),
      { numRuns: 400 },
    );
    expect(invalid).toBeGreaterThan(100);
  });

  it('accepts nothing that the published JSON Schema rejects', async () => {
    let rejectedBySchema = 0;
    await fc.assert(
      fc.property(
        fc.oneof(
          mutants,
          writtenPolicies.map(({ raw }) => toJson(raw)),
        ),
        (document) => {
          const fits = fitsSchema(schema, document);
          if (!fits) rejectedBySchema++;
          if (!fits) expect(parsePolicy(document).kind).toBe('invalid');
        },
      ),
      { numRuns: 400 },
    );
    expect(rejectedBySchema).toBeGreaterThan(100);
  });

  it('reports an unknown field once, at its exact path', async () => {
    await fc.assert(
      fc.property(writtenPolicies, fc.nat(), ({ raw }, at) => {
        const document = toJson(raw);
        const maps = placesIn(document)
          .map(({ parent, key }) => parent[key])
          .filter((value) => typeof value === 'object' && value !== null && !Array.isArray(value));
        const map = maps[at % maps.length];
        // Labels allow arbitrary keys, so no field there is unknown.
        const isLabels = placesIn(document).some(
          ({ parent, key }) => key === 'matchLabels' && parent.matchLabels === map,
        );
        fc.pre(!isLabels);
        Object.assign(map ?? {}, { zzz: 'here' });
        const parsed = parsePolicy(document);
        expect(parsed).toMatchObject({ kind: 'invalid', problems: [{ value: '"here"' }] });
        expect(problemsOf(parsed).map(({ path }) => path)).toEqual([
          expect.stringMatching(/^(metadata|spec(\.[A-Za-z]+(\[\d\])?)*)\.zzz$/),
        ]);
      }),
    );
  });

  it('never throws, whatever it is given', async () => {
    const anything = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withNullPrototype: true,
      withObjectString: true,
      withSet: true,
      withSparseArray: true,
      withTypedArray: true,
    });
    await fc.assert(
      fc.property(
        fc.oneof(
          anything,
          anything.map((spec) => ({ kind: 'RateLimitPolicy', spec })),
        ),
        (document) =>
          parsePolicy(document).kind === 'invalid' && parsePolicies([document, document]).length === 2,
      ),
      { numRuns: 500 },
    );
  });
});
