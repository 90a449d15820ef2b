// Renders suggested limits as a YAML policy, with comments that explain how each number was derived.

import { stringify } from 'yaml';
import type { Unit } from '../../core/call/unit.ts';
import type { KeyKind } from '../../core/suggest/observed-call.ts';
import { roundUp, writeAmount } from '../../core/suggest/readable-amount.ts';
import type { SuggestedLimit, SuggestedRate } from '../../core/suggest/suggestion.ts';
import type { UsageDistribution } from '../../core/suggest/usage-profile.ts';
import { KUBECTL_SCHEMA } from '../policy/kubectl-schema.ts';

/** With fewer windows than this, the 99th percentile equals the maximum. */
const THIN_WINDOWS = 100;

const WINDOW_NAMES: Readonly<Record<number, string>> = {
  60000: '1m',
  3600000: '1h',
  86400000: '24h',
};

const PER: Readonly<Record<KeyKind, string>> = {
  agent: '[agent]',
  user: '[agent, user]',
  session: '[agent, user, session]',
  tool: '[agent, tool]',
  model: '[agent, model]',
};

/** Matches a valid namespace name. An invalid namespace is omitted from the policy. */
const NAMESPACE = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/** Renders one policy. `origin` becomes its first comment. */
export function suggestionYaml(tenant: string, limits: readonly SuggestedLimit[], origin: string): string {
  const namespace = NAMESPACE.test(tenant)
    ? `, namespace: ${stringify(tenant, KUBECTL_SCHEMA).trimEnd()}`
    : '';
  return [
    `# ${origin}`,
    "# Each value is the 99th percentile of one key's usage per window, over the windows in which it was active, for the",
    '# busiest agent, with headroom and rounded up. Bursts are derived from 10 s windows and from the largest call.',
    'apiVersion: flyball.dev/v1alpha1',
    'kind: RateLimitPolicy',
    `metadata: {name: suggested${namespace}}`,
    'spec:',
    '  limits:',
    ...limits.flatMap(limitLines),
    '',
  ].join('\n');
}

/** Whether there are too few windows for a meaningful percentile. */
export function isThin({ windows }: UsageDistribution): boolean {
  return windows < THIN_WINDOWS;
}

function limitLines({ name, kind, kinds, agents = [], unit, bound }: SuggestedLimit): string[] {
  const lines = [`  - name: ${name}`, `    per: ${PER[kind]}`, `    unit: ${unit}`];
  if (kinds.length > 0) lines.push(`    match: {kinds: [${kinds.join(', ')}]}`);
  if (agents.length > 0) lines.push(`    match: {agents: ${JSON.stringify(agents)}}`);
  // Use `Learned`, because the log records actual usage. `Strict` reserves output caps, which the log does not record.
  if (unit === 'USD') lines.push('    reserve: Learned');
  if (bound.kind === 'budget')
    return [
      ...lines,
      `    # 24h: ${seenText(unit, bound.seen)}`,
      `    budget: {limit: ${writeAmount(unit, bound.limit)}, period: Day}`,
    ];
  if (bound.kind === 'max')
    return [...lines, `    # concurrent: ${seenText(unit, bound.seen)}`, `    max: ${bound.max}`];
  return [...lines, '    rates:', ...bound.rates.flatMap((rate) => rateLines(unit, rate))];
}

function rateLines(unit: Unit, { windowMs, limit, burst, seen }: SuggestedRate): string[] {
  const window = WINDOW_NAMES[windowMs];
  const burstField = burst === undefined ? '' : `, burst: ${writeAmount(unit, burst)}`;
  return [
    `    # ${window}: ${seenText(unit, seen)}`,
    `    - {limit: ${writeAmount(unit, limit)}, window: ${window}${burstField}}`,
  ];
}

function seenText(unit: Unit, seen: UsageDistribution): string {
  const write = (steps: number): string => writeAmount(unit, steps).replaceAll('"', '');
  // Round the amount, because a percentile is only accurate to 4 % and more digits would be misleading.
  const amount = (steps: number): string => write(Math.min(roundUp(steps), seen.max));
  const keys = `${seen.keys}${seen.keys >= 100 ? ' or more' : ''} ${seen.keys === 1 ? 'key' : 'keys'}`;
  const windows = `${seen.windows} ${seen.windows === 1 ? 'window' : 'windows'}`;
  const caveat = isThin(seen) ? ' (few samples)' : '';
  return `p50 ${amount(seen.p50)}, p99 ${amount(seen.p99)}, max ${write(seen.max)} in ${windows} of ${keys}, agent ${seen.agent}${caveat}`;
}
