// Predicates for the fields of JSON that another process wrote. Their users load when a sidecar starts, where a schema
// library would take too much memory (docs/adr/0053-memory-and-start.md).

export type Check = (value: unknown) => boolean;

/** Accepts a string of at most `maxLength` characters. */
export function string(maxLength = Number.POSITIVE_INFINITY): Check {
  return (value) => typeof value === 'string' && value.length <= maxLength;
}

/** Accepts an integer from `min` to `max`, inclusive. */
export function integer(min: number, max: number): Check {
  return (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
}

export function oneOf(values: readonly unknown[]): Check {
  return (value) => values.includes(value);
}

export function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

/** Accepts milliseconds since 1970, up to the last time that a Date can hold. */
export const isTimeMs: Check = integer(0, 8.64e15);
