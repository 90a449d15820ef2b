// Reads the cause of a denial from its line in the decision log.

import { UNITS } from '../../core/call/unit.ts';
import type { Reason, Violation } from '../../core/denial/denial.ts';
import { waitCausesOf } from '../../core/denial/violation.ts';
import type { CauseFacts } from '../../core/page/denial-cause.ts';
import type { DecisionLine, LimitLine } from '../../sidecar/observe/records/log-line.ts';

/** Returns what the line records about its denial, whose reason is `reason`. */
export function toCauseFacts(line: DecisionLine, reason: Reason): CauseFacts {
  const { policy, detail, route, host } = line;
  const violation = line.limits[0] && toViolation(line.limits[0]);
  return { reason, violation, policy, detail, route, host, subject: subjectOf(line) };
}

/** The model, or the tool for a call without a model. */
export function subjectOf({ kind, model, tool }: DecisionLine): string {
  return kind === 'LLM' ? model : tool;
}

/**
 * Converts a logged limit to a violation, or returns undefined for an unknown unit. Key parts are not needed to
 * describe a single call.
 */
function toViolation(line: LimitLine): Violation | undefined {
  const {
    namespace,
    policy: name,
    revision,
    limit,
    quota,
    windowSeconds,
    period,
    remaining,
    requested,
  } = line;
  const unit = UNITS.find((known) => known === line.unit);
  const policy = { namespace: namespace || undefined, name, revision };
  return (
    unit && {
      policy,
      limit,
      unit,
      per: [],
      quota,
      windowSeconds,
      remaining,
      requested,
      ...waitCausesOf(line),
      ...(period && { period }),
    }
  );
}
