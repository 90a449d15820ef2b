// A refusal as an owner tells it to a sidecar: limits by the ids of their rules, for the sidecar knows the rest.

import { windowSecondsOf } from '../../bucket/bucket-shape.ts';
import { OVERFLOW_DETAIL, toViolation } from '../../decide/deny.ts';
import type { Refusal, Violation } from '../../denial/denial.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Answer } from './reserve-messages.ts';

/** What is said of a refusal. */
export type SharedRefusal = Pick<
  Extract<Answer, { kind: 'refused' }>,
  'class' | 'reason' | 'waitMs' | 'shorts' | 'isOverflow'
>;

/** What a sidecar needs to hear. `rules`: those in force at the owner. */
export function toSharedRefusal(refusal: Refusal, rules: readonly LimitRule[]): SharedRefusal {
  const { class: denyClass, reason, waitMs, violations } = refusal;
  const shorts = violations.map((violation) => ({
    rule: rules.find((rule) => isOf(rule, violation))?.id ?? '',
    remaining: violation.remaining,
    requested: violation.requested,
  }));
  return { class: denyClass, reason, waitMs, shorts, isOverflow: refusal.detail.includes(OVERFLOW_DETAIL) };
}

/** What an owner told, as a refusal. `rules`: those that it was asked for. */
export function toWholeRefusal(shared: SharedRefusal, rules: readonly LimitRule[]): Refusal {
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
