// Validates rules across the fields of a document. The rules read the raw document, so they still run if other fields
// are wrong. They skip missing or malformed values, which the shape check reports.

import { isMap, listOf, mapOf } from '../../common/plain-value.ts';
import { POLICY_KINDS, type PolicyKind } from '../description.ts';
import { type Finding, invalid } from '../finding.ts';
import { hintFor, oneOf } from '../shape.ts';
import { checkLimit } from './limit-rules.ts';
import { checkSelector } from './selector-rules.ts';
import { checkSessionBounds } from './session-rules.ts';
import { checkStops } from './stop-rules.ts';
import { checkTexts } from './text-rules.ts';
import { checkTools } from './tool-rules.ts';
import { checkWhens } from './when-rules.ts';

/** All findings of the rules for a document in plain data. */
export function checkRules(document: Readonly<Record<string, unknown>>): Finding[] {
  const spec = mapOf(document.spec);
  const limits = listOf(spec.limits);
  return [
    ...checkKind(document.kind),
    ...checkPurpose(document.spec),
    ...checkSelector(spec.selector, ['spec', 'selector']),
    ...checkSelector(spec.namespaceSelector, ['spec', 'namespaceSelector']),
    ...limits.flatMap((limit, position) =>
      isMap(limit) ? checkLimit(limit, ['spec', 'limits', position]) : [],
    ),
    ...checkNames(limits),
    ...checkTools(spec),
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

/** For each field that can give a policy a purpose: whether this raw value, of any shape, enforces nothing. */
const IDLE: Readonly<Record<string, (value: unknown) => boolean>> = {
  limits: (value) => value === undefined,
  restrictedTools: (value) => value === undefined || (Array.isArray(value) && value.length === 0),
  restrictedCalls: (value) => value === undefined,
  restrictedActions: (value) => value === undefined,
  requireApproval: (value) => value === undefined,
  allowedTools: (value) => value === undefined || listOf(value).includes('*'),
  stops: (value) => value === undefined,
  sessions: (value) => value === undefined,
  priority: (value) => value === undefined || value === 'Normal',
  adaptive: (value) => value === undefined,
  longRunning: (value) => value === undefined,
  anomaly: (value) =>
    value === undefined ||
    (isMap(value) && [undefined, 'None', 'Off', false].some((idle) => idle === value.action)),
};

function checkPurpose(spec: unknown): Finding[] {
  if (!isMap(spec) || Object.entries(IDLE).some(([name, isIdle]) => !isIdle(spec[name]))) return [];
  return [invalid(['spec'], 'has nothing to enforce: give limits, restrictedTools or allowedTools')];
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
    const message = `is the name of spec.limits[${first}] too: give each limit its own name`;
    return [invalid(['spec', 'limits', position, 'name'], message)];
  });
}
