import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { parsePolicies } from '../../core/policy/parse.ts';
import { planPolicySet } from '../../core/policy/plan.ts';
import { CALLS_PER_S } from '../../examples/crowd/findings.ts';

function parse(file: string) {
  const text = readFileSync(new URL(`../../examples/${file}`, import.meta.url), 'utf8');
  return parsePolicies(parseAllDocuments(text).map((document) => document.toJS()));
}

function planOf(file: string) {
  const policies = parse(file).flatMap((parsed) => (parsed.kind === 'valid' ? [parsed.policy] : []));
  return planPolicySet(
    policies,
    { labels: {}, namespaceLabels: { 'kubernetes.io/metadata.name': 'default' } },
    1,
    'cluster',
  );
}

it.each(['kubernetes/policy.yaml', 'crowd/policies.yaml'])(
  'examples/%s is valid, without a warning',
  (file) => {
    expect(parse(file)).toMatchObject([{ kind: 'valid', warnings: [] }]);
  },
);

it("the rate and concurrency limits of demo-crowd together match its model's capacity", () => {
  const [rate, atOnce] = planOf('crowd/policies.yaml').rules;
  expect(rate?.strict).toBe(true);
  expect((rate?.quota ?? 0) + (atOnce?.quota ?? 0)).toBe(CALLS_PER_S);
});
