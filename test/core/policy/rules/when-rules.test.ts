import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../../core/policy/parse.ts';
import { MAX_POLICY_PARTS } from '../../../../core/policy/rules/when-rules.ts';
import { compileWhen } from '../../../../core/policy/when/when.ts';
import { createCall } from '../../sample-rules.ts';
import { placesOf, problemsOf, withLimit, withSpec, writtenLimit } from '../policies.ts';

function withWhens(...sources: readonly unknown[]): Record<string, unknown> {
  return withSpec({
    limits: sources.map((when, i) => writtenLimit({ name: `limit-${i}`, match: { when } })),
  });
}

describe('policy expressions', () => {
  it('are preserved verbatim', () => {
    const when = 'call.user != "ci" // not the pipeline';
    expect(parsePolicy(withLimit({ match: { when } }))).toMatchObject({
      kind: 'valid',
      policy: { limits: [{ match: { when } }] },
    });
  });

  it('are all validated along with the rest of the policy', () => {
    const parsed = parsePolicy({
      ...withWhens('call.usr == ""', 'call.user', 5, 'call.user == ""'),
      kind: 'X',
    });
    expect(placesOf(parsed)).toEqual([
      'kind',
      'spec.limits[0].match.when',
      'spec.limits[1].match.when',
      'spec.limits[2].match.when',
    ]);
  });

  it('have errors reported with a position and a fix', () => {
    expect(problemsOf(parsePolicy(withWhens('call.usr == "ci"')))).toEqual([
      {
        path: 'spec.limits[0].match.when',
        value: '"call.usr == \\"ci\\""',
        message: expect.stringMatching(
          /^is invalid at character 6: No such key: usr: the attributes of call are kind, namespace, /,
        ),
      },
    ]);
  });

  it.each(['has(call.args.items[0].id)', '(call.user == "" ? 1 : 1.5) > 2.0'])(
    'match every call in a stored policy if they were valid only in earlier versions: %s',
    (when) => {
      const document = withWhens(when);
      expect(placesOf(parsePolicy(document))).toEqual(['spec.limits[0].match.when']);
      expect(parsePolicy(document, 'stored')).toMatchObject({
        kind: 'valid',
        warnings: expect.arrayContaining([expect.stringMatching(/until then it matches every call$/)]),
      });
      expect(compileWhen(when)(createCall())).toBe(true);
    },
  );

  it('have a combined complexity limit, and the error names the most complex expression', () => {
    const walk = 'call.args.to.all(x, x == call.user)';
    expect(parsePolicy(withWhens(walk, 'call.user != "ci"', walk)).kind).toBe('valid');
    const [problem, ...others] = problemsOf(
      parsePolicy(withWhens(walk, 'call.user != "ci"', walk, `call.user != "" && ${walk}`)),
    );
    expect(others).toEqual([]);
    expect(problem?.path).toBe('spec.limits[3].match.when');
    expect(problem?.message).toContain(`may have at most ${MAX_POLICY_PARTS} syntax nodes in total`);
  });
});
