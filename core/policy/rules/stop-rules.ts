// Validates `spec.stops`.

import { isMap, listOf } from '../../common/plain-value.ts';
import { parseTimestamp } from '../../common/timestamp.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { TARGET_PARTS } from '../stop-rule.ts';

/** Findings for a `spec` as written. */
export function checkStops(spec: Readonly<Record<string, unknown>>): Finding[] {
  const stops = listOf(spec.stops);
  if (stops.length > 0 && spec.mode === 'Shadow')
    return [
      invalid(['spec', 'stops'], 'would stop nothing in mode Shadow: move them to a policy in mode Enforce'),
    ];
  return stops.flatMap((stop, at) => (isMap(stop) ? checkStop(stop, ['spec', 'stops', at]) : []));
}

/** An API server prunes a misspelt field, and the remaining empty entry must not stop everything. */
function checkStop(stop: Readonly<Record<string, unknown>>, path: Path): Finding[] {
  const hasTarget = TARGET_PARTS.some((part) => stop[part] !== undefined);
  const findings: Finding[] = [];
  if (!hasTarget && stop.allCalls !== true)
    findings.push(
      invalid(path, 'names nothing to stop: give agent, user, session or tool, or allCalls: true'),
    );
  if (hasTarget && stop.allCalls !== undefined)
    findings.push(invalid([...path, 'allCalls'], 'does not go with agent, user, session or tool: remove it'));
  if (typeof stop.until === 'string' && parseTimestamp(stop.until) === undefined)
    findings.push(invalid([...path, 'until'], 'must be a time with its zone, such as 2027-01-31T18:00:00Z'));
  return findings;
}
