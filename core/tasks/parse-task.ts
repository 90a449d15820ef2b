// Parses the JSON of a task, as it is stored and sent (format 1).

import { CALLER_ID, MAX_TTL_MS, TASK_ID, TASK_STATES, type Task } from './task.ts';

const MAX_TASK_LENGTH = 4_096;

/** The last time that a Date can hold. */
const MAX_TIME_MS = 8.64e15;

type Check = (value: unknown) => boolean;

const isText = (value: unknown): value is string => typeof value === 'string';

const CHECKS: Readonly<Record<keyof Task, Check>> = {
  id: (value) => isText(value) && TASK_ID.test(value),
  caller: (value) => isText(value) && CALLER_ID.test(value),
  member: optional(isText),
  state: oneOf(TASK_STATES),
  executed: oneOf([true, false, null]),
  reason: optional(isText),
  result: optional(
    having({
      status: whole(200, 999),
      fields: (value) => Array.isArray(value) && value.every(isText),
      bytes: whole(0, Number.MAX_SAFE_INTEGER),
    }),
  ),
  upstream: isText,
  tool: isText,
  remoteId: optional(isText),
  fingerprint: optional(isText),
  isReplayed: oneOf([true, false]),
  callback: optional(isText),
  createdMs: whole(0, MAX_TIME_MS),
  updatedMs: whole(0, MAX_TIME_MS),
  ttlMs: whole(0, MAX_TTL_MS),
  worker: having({ place: isText, instance: isText }),
  leaseEndMs: whole(0, MAX_TIME_MS),
};

const isTask = having(CHECKS);

/** Undefined if the text is not a valid task. A later version may add fields, but no objects or lists. */
export function parseTask(text: string): Task | undefined {
  if (text.length > MAX_TASK_LENGTH) return undefined;
  try {
    const value: unknown = JSON.parse(text);
    return isTask(value) ? (value as Task) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Checks an object's fields. Unknown nested objects are rejected: they could take many times the memory of their text.
 */
function having(checks: Readonly<Record<string, Check>>): Check {
  const entries = Object.entries(checks);
  return (value) =>
    value instanceof Object &&
    entries.every(([name, check]) => check(Reflect.get(value, name))) &&
    Object.entries(value).every(([name, field]) => Object.hasOwn(checks, name) || !(field instanceof Object));
}

function whole(min: number, max: number): Check {
  return (value) => typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
}

function oneOf(values: readonly unknown[]): Check {
  return (value) => values.includes(value);
}

function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}
