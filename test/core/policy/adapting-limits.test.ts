import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { withSpec, writtenLimit } from './policies.ts';

function warningsOf(target: string, changes: Record<string, unknown>): readonly string[] {
  const adaptive = { targets: [{ upstreams: [target] }] };
  const parsed = parsePolicy(withSpec({ limits: [writtenLimit(changes)], adaptive }));
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.warnings.filter((warning) => warning.startsWith('spec.adaptive'));
}

it('accepts objectives that effectively disable the latency and error signals', () => {
  const target = { upstreams: ['db'], latency: { objective: '24h' }, errors: { objective: 100 } };
  expect(parsePolicy(withSpec({ adaptive: { targets: [target] } })).kind).toBe('valid');
});

describe('an adaptive target', () => {
  it.each([
    ['another upstream', { match: { upstreams: ['mail'] } }],
    ['no upstream', {}],
    [
      'the upstream only in a budget',
      { match: { upstreams: ['db'] }, rates: undefined, budget: { limit: 5, period: 'Day' } },
    ],
  ])("triggers a warning if the policy's only limit references %s", (_, changes) => {
    expect(warningsOf('db', changes)).toEqual([
      expect.stringContaining(
        'spec.adaptive.targets[0].upstreams contains "db", which no limit in this policy references',
      ),
    ]);
  });

  it.each([
    ['db', 'db'],
    ['db-*', 'db-1'],
    ['db-1', 'db-?'],
    ['db-*', '*-eu'],
  ])('triggers no warning when %s is matched by a limit on %s', (target, named) => {
    expect(warningsOf(target, { match: { upstreams: [named] } })).toEqual([]);
  });
});
