// Policy fixtures for parser tests: a minimal valid policy, and helpers that change one part of it.

import type { ParsedPolicy, PolicyProblem } from '../../../core/policy/policy.ts';

/** A valid document with these fields of `spec`. */
export function withSpec(spec: Record<string, unknown>): Record<string, unknown> {
  return {
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name: 'sample', namespace: 'agents' },
    spec: { limits: [writtenLimit({})], ...spec },
  };
}

/** A valid limit with `changes` applied. A field set to undefined is omitted. */
export function writtenLimit(changes: Record<string, unknown>): Record<string, unknown> {
  return { name: 'calls', unit: 'Requests', rates: [{ limit: 5, window: '1m' }], ...changes };
}

/** A document whose only limit is `writtenLimit(changes)`. */
export function withLimit(changes: Record<string, unknown>): Record<string, unknown> {
  return withSpec({ limits: [writtenLimit(changes)] });
}

/** A document with one valid rate, with `changes` applied. */
export function withRate(changes: Record<string, unknown>): Record<string, unknown> {
  return withLimit({ rates: [{ limit: 5, window: '1m', ...changes }] });
}

/** A document whose only limit counts dollars, with this `limit`. */
export function withDollars(limit: unknown, burst?: unknown): Record<string, unknown> {
  return withLimit({ unit: 'USD', rates: [{ limit, burst, window: '1h' }] });
}

/** A valid document with these top-level fields overridden. */
export function withTop(changes: Record<string, unknown>): Record<string, unknown> {
  return { ...withSpec({}), ...changes };
}

/** The problems of a document; none when it is valid. */
export function problemsOf(parsed: ParsedPolicy | undefined): readonly PolicyProblem[] {
  return parsed?.kind === 'invalid' ? parsed.problems : [];
}

/** Returns the paths of a document's problems, so that tests can compare the full list. */
export function placesOf(parsed: ParsedPolicy | undefined): string[] {
  return problemsOf(parsed).map(({ path }) => path);
}
