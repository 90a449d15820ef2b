// The parts of `suggest --json` that the YAML has only in comments.

import type { Unit } from '../../core/call/unit.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import type { SuggestedLimit } from '../../core/suggest/suggestion.ts';
import type { UseDistribution } from '../../core/suggest/use-profile.ts';
import { isThin } from './suggestion-yaml.ts';

/** The usage behind each suggested number of one namespace. `windowSeconds` is null for calls at once. */
export function toObservedJson(namespace: string, limits: readonly SuggestedLimit[]): object[] {
  return limits.flatMap(({ name, unit, bound }) => {
    const windows = bound.kind === 'max' ? [{ windowMs: undefined, seen: bound.seen }] : bound.rates;
    return windows.map(({ windowMs, seen }) => ({
      namespace,
      limit: name,
      unit,
      windowSeconds: windowMs === undefined ? null : windowMs / 1_000,
      ...toSeenJson(unit, seen),
    }));
  });
}

function toSeenJson(unit: Unit, seen: UseDistribution): object {
  const { agent, windows, keys, p50, p99, max } = seen;
  const amount = (steps: number) => toAmountOf(unit, Math.ceil(steps));
  return { agent, windows, keys, p50: amount(p50), p99: amount(p99), max: amount(max), thin: isThin(seen) };
}
