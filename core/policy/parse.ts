// Parses a policy document into a valid policy, or reports all its problems at once. No other code sees the raw form.

import { isMap, mapOf } from '../common/plain-value.ts';
import { buildPolicy } from './build.ts';
import { type Finding, invalid } from './finding.ts';
import { collectFindings, type Findings } from './findings.ts';
import { copyPlainData } from './plain-data.ts';
import type { ParsedPolicy } from './policy.ts';
import { describeOutdated, describeProblem, toProblem, toProblems } from './problem.ts';
import { kindOf } from './rules/rules.ts';
import { findWarnings } from './warnings/warnings.ts';

/**
 * Whether a policy is being written, or is already in use. A value that only earlier versions accepted is an error in a
 * new policy, and a warning in a stored one.
 */
export type PolicyAge = 'new' | 'stored';

type Examined = Findings & { readonly data: unknown };

/**
 * Parses one document as a YAML or JSON reader returns it. Reports all problems of shape and of cross-field rules in
 * document order, and lists at most MAX_PROBLEMS of them. Unknown fields are problems. Never throws. MAX_VALUES bounds
 * the work for any document.
 */
export function parsePolicy(document: unknown, age: PolicyAge = 'new'): ParsedPolicy {
  return conclude(examine(document), age);
}

/**
 * Parses documents that are active together, like `parsePolicy`, with one result per document in the same order. A
 * policy is invalid if an earlier document has the same kind, namespace and name.
 */
export function parsePolicies(documents: readonly unknown[], age: PolicyAge = 'new'): ParsedPolicy[] {
  const firstByIdentity = new Map<string, number>();
  return documents.map((document, position) => {
    const examined = examine(document);
    const identity = identityOf(examined.data);
    if (identity === undefined) return conclude(examined, age);
    const first = firstByIdentity.get(identity);
    if (first !== undefined) return conclude(withFinding(examined, repeated(first)), age);
    firstByIdentity.set(identity, position);
    return conclude(examined, age);
  });
}

function examine(document: unknown): Examined {
  const copy = copyPlainData(document);
  if (copy.kind === 'rejected') return { data: undefined, findings: [copy.finding], filled: undefined };
  const { data } = copy;
  if (!isMap(data)) {
    const finding = invalid([], 'must be a map with the fields apiVersion, kind, metadata and spec');
    return { data, findings: [finding], filled: undefined };
  }
  return { data, ...collectFindings(data, copy.findings) };
}

function conclude({ data, findings, filled }: Examined, age: PolicyAge): ParsedPolicy {
  const errors = findings.filter(({ isDoubt }) => !isDoubt);
  const outdated = errors.flatMap(({ meanwhile, ...finding }) =>
    age === 'stored' && meanwhile !== undefined ? [{ ...toProblem(finding, data), meanwhile }] : [],
  );
  if (outdated.length < errors.length) return { kind: 'invalid', problems: toProblems(errors, data) };
  if (filled === undefined) throw new Error('a policy of the wrong shape has no finding');
  const policy = buildPolicy(filled);
  const doubts = findings.filter(({ isDoubt }) => isDoubt).map((doubt) => toProblem(doubt, data));
  const warnings = [
    ...outdated.map(describeOutdated),
    ...doubts.map(describeProblem),
    ...findWarnings(policy),
  ];
  return { kind: 'valid', policy, warnings, ...(outdated.length > 0 && { outdated }) };
}

function withFinding(examined: Examined, finding: Finding): Examined {
  return { ...examined, findings: [...examined.findings, finding] };
}

function repeated(first: number): Finding {
  const message = `is the name of document ${first + 1} of this set too: give each policy its own name`;
  return invalid(['metadata', 'name'], message);
}

/** KIND/NAMESPACE/NAME or KIND/NAME, of a document of any shape; undefined if it has no name. */
export function identityOf(data: unknown): string | undefined {
  const document = mapOf(data);
  const { name, namespace } = mapOf(document.metadata);
  if (typeof name !== 'string') return undefined;
  const kind = kindOf(document);
  if (kind !== 'RateLimitPolicy') return `${kind}/${name}`;
  const place = namespace ?? 'default';
  return `${kind}/${typeof place === 'string' ? place : ''}/${name}`;
}
