// Validates rules across the fields of a document. The rules read the raw document, so they still run if other fields
// are wrong. They skip missing or malformed values, which the shape check reports.

import { isMap, listOf, mapOf } from '../../common/plain-value.ts';
import { HOUR_MS } from '../../common/time-units.ts';
import { POLICY_KINDS, type PolicyKind } from '../description.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { hintFor, oneOf } from '../shape.ts';
import { TARGET_PARTS } from '../stop-rule.ts';
import { parseDuration } from '../value/duration.ts';
import { checkActions } from './action-rules.ts';
import { checkDeferred } from './deferred-rules.ts';
import { checkKeys } from './key-rules.ts';
import { checkLimit, checkRepeats, checkUntil } from './limit-rules.ts';
import { checkOverrides } from './override-rules.ts';
import { checkSessionBounds } from './session-rules.ts';
import { checkTexts } from './text-rules.ts';
import { checkWhens } from './when-rules.ts';

const TASK_TIMES = [
  { field: 'after', leastMs: 0, mostMs: HOUR_MS, range: '0s to 1h' },
  { field: 'resultTTL', leastMs: 1_000, mostMs: 24 * HOUR_MS, range: '1s to 24h' },
];

/** All findings of the rules for a document in plain data. */
export function checkRules(document: Readonly<Record<string, unknown>>): Finding[] {
  const spec = mapOf(document.spec);
  const limits = listOf(spec.limits);
  return [
    ...checkKind(document.kind),
    ...checkPurpose(document.spec),
    ...checkSelector(spec.selector, ['spec', 'selector']),
    ...checkSelector(spec.namespaceSelector, ['spec', 'namespaceSelector']),
    ...limits.flatMap((limit, position) => {
      const path = ['spec', 'limits', position];
      return isMap(limit) ? [...checkLimit(limit, path), ...checkOverrides(limit, path)] : [];
    }),
    ...checkKeys(spec),
    ...checkNames(limits),
    ...checkTools(spec),
    ...checkActions(spec),
    ...checkStops(spec),
    ...checkSessionBounds(spec.sessions),
    ...checkTexts(document),
    ...checkWhens(spec),
  ];
}

/** The kind to validate a document as. An unknown kind is validated as RateLimitPolicy. */
export function kindOf(document: Readonly<Record<string, unknown>>): PolicyKind {
  return POLICY_KINDS.find((kind) => kind === document.kind) ?? 'RateLimitPolicy';
}

function checkKind(kind: unknown): Finding[] {
  if (kind === undefined || POLICY_KINDS.some((known) => known === kind)) return [];
  return [invalid(['kind'], `must be ${oneOf(POLICY_KINDS)}${hintFor(POLICY_KINDS, kind)}`)];
}

/**
 * Maps each field that can make a policy enforce something to a predicate. The predicate returns true if the field's
 * raw value, which may be of any type, enforces nothing.
 */
const IDLE: Readonly<Record<string, (value: unknown) => boolean>> = {
  limits: (value) => value === undefined,
  restrictedTools: (value) => value === undefined || (Array.isArray(value) && value.length === 0),
  restrictedCalls: (value) => value === undefined,
  restrictedActions: (value) => value === undefined,
  requireApproval: (value) => value === undefined,
  allowedTools: (value) => value === undefined || listOf(value).includes('*'),
  stops: (value) => value === undefined,
  sessions: (value) => value === undefined,
  planCeilingPercent: (value) => value === undefined,
  priority: (value) => value === undefined || value === 'Normal',
  adaptive: (value) => value === undefined,
  longRunning: (value) => value === undefined,
  anomaly: (value) =>
    value === undefined ||
    (isMap(value) && [undefined, 'None', 'Off', false].some((idle) => idle === value.action)),
};

function checkPurpose(spec: unknown): Finding[] {
  if (!isMap(spec) || Object.entries(IDLE).some(([name, isIdle]) => !isIdle(spec[name]))) return [];
  return [invalid(['spec'], 'has nothing to enforce: specify limits, restrictedTools or allowedTools')];
}

function checkNames(limits: readonly unknown[]): Finding[] {
  const firstByName = new Map<string, number>();
  return limits.flatMap((limit, position) => {
    const name = mapOf(limit).name;
    if (typeof name !== 'string') return [];
    const first = firstByName.get(name);
    if (first === undefined) {
      firstByName.set(name, position);
      return [];
    }
    const message = `duplicates the name of spec.limits[${first}]: limit names must be unique`;
    return [invalid(['spec', 'limits', position, 'name'], message)];
  });
}

/** All findings for the raw selector at `path`. */
function checkSelector(selector: unknown, path: Path): Finding[] {
  return listOf(mapOf(selector).matchExpressions).flatMap((raw, position) =>
    checkExpression(mapOf(raw), [...path, 'matchExpressions', position]),
  );
}

function checkExpression(expression: Readonly<Record<string, unknown>>, path: Path): Finding[] {
  const { operator, values } = expression;
  const count = listOf(values).length;
  if (operator === 'In' || operator === 'NotIn') {
    if (values === undefined)
      return [invalid(path, `requires values with operator ${operator}: add at least one value`)];
    if (Array.isArray(values) && count === 0)
      return [invalid([...path, 'values'], `must contain at least one value with operator ${operator}`)];
  }
  if ((operator === 'Exists' || operator === 'DoesNotExist') && count > 0) {
    const message = `requires operator In or NotIn: remove it, or set operator: ${operator === 'Exists' ? 'In' : 'NotIn'}`;
    return [invalid([...path, 'values'], message)];
  }
  return [];
}

/** Validates the stops in a raw `spec`. */
function checkStops(spec: Readonly<Record<string, unknown>>): Finding[] {
  const stops = listOf(spec.stops);
  if (stops.length > 0 && spec.mode === 'Shadow')
    return [
      invalid(['spec', 'stops'], 'has no effect in mode Shadow: move the stops to a policy in mode Enforce'),
    ];
  return stops.flatMap((stop, at) => (isMap(stop) ? checkStop(stop, ['spec', 'stops', at]) : []));
}

/**
 * Validates a stop. An API server prunes misspelled fields, which can leave an empty entry. Such an entry must not stop
 * all calls.
 */
function checkStop(stop: Readonly<Record<string, unknown>>, path: Path): Finding[] {
  const hasTarget = TARGET_PARTS.some((part) => stop[part] !== undefined);
  const findings: Finding[] = [];
  if (!hasTarget && stop.allCalls !== true)
    findings.push(
      invalid(path, 'has no target: specify agent, user, session or tool, or set allCalls: true'),
    );
  if (hasTarget && stop.allCalls !== undefined)
    findings.push(
      invalid([...path, 'allCalls'], 'cannot be combined with agent, user, session or tool: remove it'),
    );
  return [...findings, ...checkUntil(stop, path)];
}

/** Validates the tool rules in a raw `spec`. */
function checkTools(spec: Readonly<Record<string, unknown>>): Finding[] {
  return [
    ...['restrictedTools', 'restrictedActions', 'allowedTools'].flatMap((field) =>
      checkRepeats(spec[field], ['spec', field]),
    ),
    ...listOf(spec.restrictedCalls).flatMap((rule, at) =>
      checkRepeats(mapOf(rule).tools, ['spec', 'restrictedCalls', at, 'tools']),
    ),
    ...listOf(spec.requireApproval).flatMap((rule, at) => [
      ...checkRepeats(mapOf(rule).tools, ['spec', 'requireApproval', at, 'tools']),
      ...checkDeferred(mapOf(rule), ['spec', 'requireApproval', at]),
    ]),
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
