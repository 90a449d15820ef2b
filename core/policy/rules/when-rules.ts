// Validates a policy's expressions: each must be valid CEL, and together they must be cheap to evaluate.

import { listOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path, valueAt } from '../finding.ts';
import { readWhen } from '../when/when.ts';

/**
 * Maximum total size of a policy's expressions, in syntax tree nodes. bench/when.ts measures the slowest valid
 * expressions.
 */
export const MAX_POLICY_PARTS = 360;

/** Validates all expressions in a raw `spec`. */
export function checkWhens(spec: Readonly<Record<string, unknown>>): Finding[] {
  const findings: Finding[] = [];
  let total = 0;
  let largest: { parts: number; path: Path } = { parts: 0, path: [] };
  for (const path of whenPathsOf(spec)) {
    const source = valueAt({ spec }, path);
    if (typeof source !== 'string') continue;
    const read = readWhen(source);
    if (read.kind === 'invalid') {
      const finding = invalid(path, read.message);
      findings.push(read.wasValid ? { ...finding, meanwhile: 'until then it matches every call' } : finding);
      continue;
    }
    total += read.parts;
    if (read.parts > largest.parts) largest = { parts: read.parts, path };
  }
  if (total <= MAX_POLICY_PARTS) return findings;
  const message =
    `is too complex: the expressions of a policy may have at most ${MAX_POLICY_PARTS} syntax nodes in total (a macro counts ` +
    `once per element), but they have ${total}, including ${largest.parts} in this one: use fewer or simpler macros`;
  return [...findings, invalid(largest.path, message)];
}

/** The paths in a raw `spec` that may contain an expression. */
export function whenPathsOf(spec: Readonly<Record<string, unknown>>): Path[] {
  const { limits, restrictedCalls, requireApproval } = spec;
  return [
    ...listOf(limits).map((_, at) => ['spec', 'limits', at, 'match', 'when']),
    ...listOf(restrictedCalls).map((_, at) => ['spec', 'restrictedCalls', at, 'when']),
    ...listOf(requireApproval).map((_, at) => ['spec', 'requireApproval', at, 'when']),
  ];
}
