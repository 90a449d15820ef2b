// Parties that want more of a shared rate than there is, in virtual time.

import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Priority } from '../../../core/policy/policy.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

/** A proven user, who wants so many times the limit with all of its pods together. Left out: one pod, Normal. */
export type Party = { readonly wants: number; readonly pods?: number; readonly priority?: Priority };

/** Over ten windows, after eight. `got`: of the limit. `passed`: of the calls of the party. */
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
