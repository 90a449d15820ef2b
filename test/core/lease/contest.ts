// Simulates parties that compete for an oversubscribed shared rate, in virtual time.

import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Priority } from '../../../core/policy/policy.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

/**
 * A verified user. `wants` is the total demand of its pods, as a multiple of the limit. Defaults to one pod at Normal
 * priority.
 */
export type Party = { readonly wants: number; readonly pods?: number; readonly priority?: Priority };

/**
 * Measures ten windows after a warm-up of eight. `got` is a party's fraction of the limit, and `passed` the fraction of
 * its calls allowed.
 */
export function contest(rule: LimitRule, parties: readonly Party[], seed = 1) {
  const pods = parties.flatMap((party, at) => Array.from({ length: party.pods ?? 1 }, () => ({ party, at })));
  const priorityOf = (at: number): Priority => pods[at]?.party.priority ?? 'Normal';
  const world = new SharedWorld({ seed, rule, sidecars: pods.length, priorityOf });
  const { limit, windowMs } = rule.shape;
  for (const [pod, { party, at }] of pods.entries()) {
    const wish = { user: `u${at}`, by: { agent: 'a', userVerified: true, session: `pod${pod}` } };
    world.keepCalling(pod, (party.wants * limit * 1_000) / windowMs / (party.pods ?? 1), () => wish);
  }
  world.run(8 * windowMs);
  const calls = world.run(10 * windowMs);
  const own = parties.map((_, at) => calls.filter(({ user }) => user === `u${at}`));
  return {
    over: excessOf(rule, world.calls),
    got: own.map((each) => allowedOf(each).length / (10 * limit)),
    passed: own.map((each) => allowedOf(each).length / each.length),
  };
}
