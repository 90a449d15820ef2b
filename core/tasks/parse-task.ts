// Parses the JSON of a task, as it is stored and sent (format 1).

import { parseJsonText } from '../common/json-text.ts';
import { integer, isTimeMs, oneOf, optional, string, type ValueCheck } from '../common/value-checks.ts';
import { CALLER_ID, MAX_TTL_MS, TASK_ID, TASK_STATES, type Task } from './task.ts';

const MAX_TASK_LENGTH = 4_096;

const CHECKS: Readonly<Record<keyof Task, ValueCheck>> = {
  id: (value) => typeof value === 'string' && TASK_ID.test(value),
  caller: (value) => typeof value === 'string' && CALLER_ID.test(value),
  member: optional(string()),
  state: oneOf(TASK_STATES),
  executed: oneOf([true, false, null]),
  reason: optional(string()),
  result: optional(
    having({
      status: integer(200, 999),
      fields: (value) => Array.isArray(value) && value.every(string()),
      bytes: integer(0, Number.MAX_SAFE_INTEGER),
    }),
  ),
  upstream: string(),
  tool: string(),
  remoteId: optional(string()),
  fingerprint: optional(string()),
  isReplayed: oneOf([true, false]),
  callback: optional(string()),
  createdMs: isTimeMs,
  updatedMs: isTimeMs,
  ttlMs: integer(0, MAX_TTL_MS),
  worker: having({ place: string(), instance: string() }),
  leaseEndMs: isTimeMs,
};

const isTask = having(CHECKS);

/** Parses a task, or returns undefined if it is invalid. A later version may add fields, but no objects or lists. */
export function parseTask(text: string): Task | undefined {
  if (text.length > MAX_TASK_LENGTH) return undefined;
  const value = parseJsonText(text);
  return isTask(value) ? (value as Task) : undefined;
}

/**
 * Checks an object's fields. Unknown nested objects are rejected: they could take many times the memory of their text.
 */
function having(checks: Readonly<Record<string, ValueCheck>>): ValueCheck {
  const entries = Object.entries(checks);
  return (value) =>
    value instanceof Object &&
    entries.every(([name, check]) => check(Reflect.get(value, name))) &&
    Object.entries(value).every(([name, field]) => Object.hasOwn(checks, name) || !(field instanceof Object));
}
