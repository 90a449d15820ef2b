// Predicates that validate JSON fields written by another process. They are used instead of a schema library, which
// would take too much memory at sidecar startup (design/adr/0053-memory-and-start.md).

export type ValueCheck = (value: unknown) => boolean;

/** Accepts a string of at most `maxLength` characters. */
export function string(maxLength = Number.POSITIVE_INFINITY): ValueCheck {
  return (value) => typeof value === 'string' && value.length <= maxLength;
}

/** Accepts an integer from `min` to `max`, inclusive. */
export function integer(min: number, max: number): ValueCheck {
  return (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
}

export function oneOf(values: readonly unknown[]): ValueCheck {
  return (value) => values.includes(value);
}

export function optional(check: ValueCheck): ValueCheck {
  return (value) => value === undefined || check(value);
}

/** Accepts milliseconds since 1970, up to the last time that a Date can hold. */
export const isTimeMs: ValueCheck = integer(0, 8.64e15);
