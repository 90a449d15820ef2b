// Compares two observations of a program.

import { ALLOWED_DIFFERENCES, MODEL_CALL } from '../../../scripts/reference/allowed-differences.ts';
import type { Observation } from './observation.ts';

/** A value that only one of two runs had. `text` is `KEY: -VALUE` if it was lost, and `KEY: +VALUE` if it is new. */
export type Difference = { readonly key: string; readonly value: string; readonly text: string };

/** Output, file names and model calls have many unrelated values, so one that varies says nothing about the others. */
const EXACT = new RegExp(`^(?:stdout|stderr|file)$|${MODEL_CALL.source}`);

/** The values that `after` lacks or adds. A value that is repeated counts each time. */
export function findDifferences(before: Observation, after: Observation): readonly Difference[] {
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((key) => {
    const counts = new Map<string, number>();
    for (const value of before.get(key) ?? []) counts.set(value, (counts.get(value) ?? 0) - 1);
    for (const value of after.get(key) ?? []) counts.set(value, (counts.get(value) ?? 0) + 1);
    return [...counts]
      .filter(([, count]) => count !== 0)
      .map(([value, count]) => ({ key, value, text: `${key}: ${count < 0 ? '-' : '+'}${value}` }));
  });
}

/** The name of the allowed difference that explains a difference; undefined if none does. */
export function explain({ text }: Difference): string | undefined {
  return ALLOWED_DIFFERENCES.find(({ pattern }) => pattern.test(text))?.name;
}

/** Drops differences in places where two runs without Flyball also differ. */
export function withoutNoise(
  differences: readonly Difference[],
  noise: readonly Difference[],
): readonly Difference[] {
  const noisy = new Set(noise.map(placeOf));
  return differences.filter((difference) => !noisy.has(placeOf(difference)));
}

/**
 * Returns the key. For values that are compared exactly, also includes the value's shape: its words without digits or
 * inner capitals.
 */
function placeOf({ key, value }: Difference): string {
  return EXACT.test(key) ? `${key} ${value.replaceAll(/\w*(?:\d|\B[A-Z])\w*|\s+/g, '')}` : key;
}
