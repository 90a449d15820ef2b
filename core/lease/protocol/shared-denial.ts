// A refusal as an owner tells it to a sidecar: limits by the ids of their rules, for the sidecar knows the rest.

import { windowSecondsOf } from '../../bucket/bucket-shape.ts';
import { OVERFLOW_DETAIL, toViolation } from '../../decide/deny.ts';
import type { Denial, Violation } from '../../denial/denial.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Answer } from './reserve-messages.ts';

/** What is said of a refusal. */
export type SharedDenial = Pick<
  Extract<Answer, { kind: 'refused' }>,
  'class' | 'reason' | 'waitMs' | 'shorts' | 'isOverflow'
>;

/** What a sidecar needs to hear. `rules`: those in force at the owner. */
export function toSharedDenial(denial: Denial, rules: readonly LimitRule[]): SharedDenial {
  const { class: denyClass, reason, waitMs, violations } = denial;
  const shorts = violations.map((violation) => ({
    rule: rules.find((rule) => isOf(rule, violation))?.id ?? '',
    remaining: violation.remaining,
    requested: violation.requested,
  }));
  return { class: denyClass, reason, waitMs, shorts, isOverflow: denial.detail.includes(OVERFLOW_DETAIL) };
}

/** What an owner told, as a refusal. `rules`: those that it was asked for. */
export function toWholeDenial(shared: SharedDenial, rules: readonly LimitRule[]): Denial {
  const { class: denyClass, reason, waitMs, shorts } = shared;
  const violations = shorts.flatMap(({ rule: id, remaining, requested }) => {
    const rule = rules.find((asked) => asked.id === id);
    return rule === undefined ? [] : [toViolation(rule, remaining, requested)];
  });
  return { class: denyClass, reason, waitMs, violations, detail: shared.isOverflow ? OVERFLOW_DETAIL : '' };
}

function isOf(rule: LimitRule, { policy, limit, unit, windowSeconds }: Violation): boolean {
  const isSameLimit =
    rule.policy === policy.name && rule.namespace === policy.namespace && rule.limit === limit;
  return isSameLimit && rule.unit === unit && windowSecondsOf(rule.shape) === windowSeconds;
}
