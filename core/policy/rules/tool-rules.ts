// Validates the tool fields of a document.

import { listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { parseDuration } from '../value/duration.ts';
import { checkRepeats } from './limit-rules.ts';

const HOUR_MS = 3_600_000;

const TASK_TIMES = [
  { field: 'after', leastMs: 0, mostMs: HOUR_MS, range: '0s to 1h' },
  { field: 'resultTTL', leastMs: 1_000, mostMs: 24 * HOUR_MS, range: '1s to 24h' },
];

/** Findings for a `spec` as written. */
export function checkTools(spec: Readonly<Record<string, unknown>>): Finding[] {
  return [
    ...['restrictedTools', 'restrictedActions', 'allowedTools'].flatMap((field) =>
      checkRepeats(spec[field], ['spec', field]),
    ),
    ...listOf(spec.restrictedCalls).flatMap((rule, at) =>
      checkRepeats(mapOf(rule).tools, ['spec', 'restrictedCalls', at, 'tools']),
    ),
    ...listOf(spec.requireApproval).flatMap((rule, at) =>
      checkRepeats(mapOf(rule).tools, ['spec', 'requireApproval', at, 'tools']),
    ),
    ...listOf(spec.longRunning).flatMap((rule, at) => checkTaskTimes(rule, ['spec', 'longRunning', at])),
  ];
}

function checkTaskTimes(rule: unknown, path: Path): Finding[] {
  return TASK_TIMES.flatMap(({ field, leastMs, mostMs, range }) => {
    const written = mapOf(rule)[field];
    const ms = typeof written === 'string' ? parseDuration(written) : undefined;
    const isOutside = ms !== undefined && (ms < leastMs || ms > mostMs);
    return isOutside ? [invalid([...path, field], `must be from ${range}`)] : [];
  });
}
