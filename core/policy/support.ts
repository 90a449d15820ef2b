// What the language has and this version does not enforce yet. It is refused, never accepted and ignored.

import { type Finding, valueAt } from './finding.ts';

/** `refused`: the values that are not enforced, or `any` when the field itself is not. `instead`: what to do now. */
type Unsupported = {
  /** Path of a field that is in no list. */
  readonly field: string;
  readonly refused: 'any' | readonly string[];
  readonly what: string;
  readonly instead: string;
};

/** The whole list; the field reference prints it. A row goes when its feature comes. */
export const UNSUPPORTED: readonly Unsupported[] = [
  {
    field: 'spec.priority',
    refused: ['Critical', 'High', 'Low', 'Background'],
    what: 'priorities',
    instead: 'remove priority or write Normal',
  },
];

/** One finding of kind `unsupported` for each use of what this version does not enforce. */
export function checkSupport(data: unknown): Finding[] {
  return UNSUPPORTED.flatMap((row) => {
    const path = row.field.split('.');
    const value = valueAt(data, path);
    const isRefused =
      row.refused === 'any' ? value !== undefined : row.refused.some((each) => each === value);
    const message = `not supported yet: ${row.what}; ${row.instead}`;
    return isRefused ? [{ path, message, kind: 'unsupported' as const }] : [];
  });
}
