import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { parsePolicies } from '../../core/policy/parse.ts';
import { planPolicySet } from '../../core/policy/plan.ts';
import { CALLS_PER_S } from '../../examples/crowd/findings.ts';
import { FRAUD, MEMES } from '../../examples/governor/scenario.ts';

function parse(demo: string) {
  const text = readFileSync(new URL(`../../examples/${demo}/policies.yaml`, import.meta.url), 'utf8');
  return parsePolicies(parseAllDocuments(text).map((document) => document.toJS()));
}

function planOf(demo: string, app: string) {
  const policies = parse(demo).flatMap((parsed) => (parsed.kind === 'valid' ? [parsed.policy] : []));
  return planPolicySet(
    policies,
    { labels: { app }, namespaceLabels: { 'kubernetes.io/metadata.name': 'default' } },
    1,
    'cluster',
  );
}

it.each(['governor', 'crowd'])('the policies of demo-%s are valid, without a warning', (demo) => {
  for (const parsed of parse(demo)) expect(parsed).toMatchObject({ kind: 'valid', warnings: [] });
});

it('the demo-governor agents have the priorities that the demo prints', () => {
  expect([FRAUD, MEMES].map((app) => planOf('governor', app).priorities?.namespace)).toEqual([
    'Critical',
    'Background',
  ]);
});

it("the rate and concurrency limits of demo-crowd together match its model's capacity", () => {
  const [rate, atOnce] = planOf('crowd', 'any').rules;
  expect(rate?.strict).toBe(true);
  expect((rate?.quota ?? 0) + (atOnce?.quota ?? 0)).toBe(CALLS_PER_S);
});
