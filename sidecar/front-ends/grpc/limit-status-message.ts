// Converts the status of a limit to its protobuf message.

import { windowSecondsOf } from '../../../core/bucket/bucket-shape.ts';
import { UNIT_TABLE } from '../../../core/call/unit.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { type LimitRule, policyOf } from '../../../core/policy/plan.ts';
import { type LimitStatus, toKeyByPart } from '../../../core/view/limit-status.ts';
import type { LimitStanding } from '../../../proto/gen/flyball/v1/limit_standing_pb.ts';

/** The message fields that depend only on the rule, and so never change. */
type RuleText = Pick<
  LimitStanding,
  'policy' | 'limit' | 'unit' | 'quota' | 'windowSeconds' | 'burst' | 'shadow' | 'period' | 'timeZone'
>;

const texts = new WeakMap<LimitRule, RuleText>();

const NO_KEY: Record<string, string> = {};

/** Converts a limit's status to its message. `key`, if given, has one value for each key part in `rule.per`. */
export function toLimitStatusMessage(limitStatus: LimitStatus, key?: readonly string[]): LimitStanding {
  const { rule, remaining, usedPercent, resetMs } = limitStatus;
  const { policy, limit, unit, quota, windowSeconds, burst, shadow, period, timeZone } = textOf(rule);
  const message: LimitStanding = {
    $typeName: 'flyball.v1.LimitStanding',
    policy,
    limit,
    unit,
    quota,
    windowSeconds,
    burst,
    remaining: BigInt(remaining),
    usedPercent: Math.max(0, usedPercent),
    warningPercent: rule.warnAt.findLast((band) => band <= usedPercent) ?? 0,
    shadow,
    key: key === undefined ? NO_KEY : toKeyByPart(rule, key),
    period,
    timeZone,
  };
  if (Number.isFinite(resetMs)) message.resetMs = BigInt(Math.ceil(resetMs));
  return message;
}

function textOf(rule: LimitRule): RuleText {
  let text = texts.get(rule);
  if (text === undefined) {
    text = {
      policy: policyLabel(policyOf(rule)),
      limit: rule.limit,
      unit: UNIT_TABLE[rule.unit].label.wire,
      quota: BigInt(rule.quota),
      windowSeconds: BigInt(Math.round(windowSecondsOf(rule.shape))),
      burst: BigInt(rule.shape.capacity),
      shadow: rule.shadow,
      period: rule.shape.calendar?.period ?? '',
      timeZone: rule.shape.calendar?.timeZone ?? '',
    };
    texts.set(rule, text);
  }
  return text;
}
