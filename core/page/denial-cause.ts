// The cause of a denial or of an upstream failure, in the words that the terminal, `explain` and the web UI all show.
// What the caller itself reads is in core/denial/message.ts.

import { UNIT_TABLE } from '../call/unit.ts';
import { limitLabel, policyLabel, policyName, type Reason, type Violation } from '../denial/denial.ts';
import { REASON_RULES } from '../denial/deny-class.ts';
import { toSentence } from '../denial/message.ts';
import { PAUSED } from '../denial/violation.ts';
import { describeAllowance } from './amount-words.ts';

/** What is known about a denial or a failure. Records keep different parts of it, so only the reason is required. */
export type CauseFacts = {
  readonly reason: Reason;
  /** The binding limit. */
  readonly violation?: Violation | undefined;
  /** The `policyLabel` of the policy that decided without a limit. */
  readonly policy?: string | undefined;
  readonly detail?: string | undefined;
  /** The model, or the tool for a call without a model. */
  readonly subject?: string | undefined;
  /** See `deniedRouteOf`. */
  readonly route?: string | undefined;
  /** The host of the upstream that failed. */
  readonly host?: string | undefined;
};

/** Words the cause in full sentences. It says that a limit would have been exceeded only if that is the cause. */
export function describeCause(facts: CauseFacts): string {
  const { reason, violation, policy, detail, route, host } = facts;
  if (host !== undefined) return describeFailure(facts, host);
  const ofLimit = violation && describeLimitCause(facts, violation);
  if (ofLimit !== undefined) return ofLimit;
  const limit = violation && nameOf(violation);
  // Other details already name their policy, if that matters.
  const needsPolicy = !detail || reason === 'CALL_NOT_READABLE';
  const source =
    limit === undefined ? needsPolicy && policy && `policy ${policyName(policy)}` : `limit ${limit}`;
  const context = [route, source].filter(Boolean).join(', ');
  // A log line of a later version may have an unknown reason.
  const cause = toSentence(detail || (REASON_RULES[reason]?.meaning ?? reason));
  return context === '' ? cause : `${cause.slice(0, -1)} (${context}).`;
}

function describeFailure({ reason, detail }: CauseFacts, host: string): string {
  if (reason === 'UPSTREAM_TIMEOUT') return `The upstream ${host} did not respond in time.`;
  if (reason === 'UPGRADE_NOT_FORWARDED') return `Flyball could not open a WebSocket to ${host}.`;
  const what =
    reason === 'UPSTREAM_UNREACHABLE'
      ? `Flyball could not connect to ${host}.`
      : `Flyball got no valid response from ${host}.`;
  return detail ? `${what} ${detail}` : what;
}

/** Returns undefined if the limit's name adds nothing to the usual sentence for the reason. */
function describeLimitCause({ reason, subject, route, detail }: CauseFacts, violation: Violation) {
  const name = nameOf(violation);
  const counts = `The limit ${name} counts ${UNIT_TABLE[violation.unit].label.words}`;
  // A detail has the more specific fix. The log lines of 0.4 have none.
  if (reason === 'MODEL_WITHOUT_PRICE' && !detail)
    return `${counts}, but no price is known for the model${subject ? ` ${subject}` : ''}: add one with --prices.`;
  if (reason === 'ROUTE_NOT_METERED' && !detail)
    return `${counts}, which Flyball cannot meter for ${route ?? 'this request'}.`;
  if (!REASON_RULES[reason]?.byNumbers) return undefined;
  const cause = describeShortage(reason, violation);
  return detail ? `${cause} ${toSentence(detail)}` : cause;
}

function describeShortage(reason: Reason, violation: Violation): string {
  const name = nameOf(violation);
  if (violation.limit.endsWith(PAUSED)) return `The adaptive limit ${name} has paused calls to the upstream.`;
  const { quota, extra = 0 } = violation;
  const allowance = describeAllowance({ ...violation, quota: quota + extra });
  const named = `${name} (${allowance}${extra > 0 ? ', including top-ups' : ''})`;
  switch (reason) {
    case 'LIMIT_IS_ZERO':
      return `The limit ${name} is 0, so it allows no such calls.`;
    case 'REQUEST_EXCEEDS_LIMIT':
      return `The call is too large to ever fit within the limit ${named}.`;
    case 'PACE_EXCEEDED':
      return `Spending is ahead of the pace of the budget ${named}.`;
    default:
      return `The call would have exceeded the ${violation.period ? 'budget' : 'limit'} ${named}.`;
  }
}

function nameOf({ policy, limit }: Violation): string {
  return limitLabel(policyLabel(policy), limit);
}
