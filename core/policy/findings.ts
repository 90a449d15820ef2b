// Collects the findings of a document: those of its rules and of its shape, also below misspelt fields.

import { mapOf } from '../common/plain-value.ts';
import type { FilledPolicy } from './description.ts';
import { type Finding, invalid, type Path, valueAt } from './finding.ts';
import { MAX_PROBLEMS } from './problem.ts';
import { checkRules, kindOf } from './rules/rules.ts';
import { checkShape } from './shape.ts';

/** `filled` is present when the shape is right. */
export type Findings = { readonly findings: readonly Finding[]; readonly filled: FilledPolicy | undefined };

type Fields = Readonly<Record<string, unknown>>;

/**
 * All findings about a document in plain data, with the paths as they are written. A misspelt field is also checked as
 * the field that was meant. `known` are findings that go before others of the same place.
 */
export function collectFindings(data: Fields, known: readonly Finding[]): Findings {
  const shape = checkShape(kindOf(data), data);
  const slips: Finding[] = [];
  let corrected: unknown = data;
  for (const finding of shape.findings) {
    const { path, meant } = finding;
    if (meant === undefined || slips.length === MAX_PROBLEMS) continue;
    if (valueAt(corrected, [...path.slice(0, -1), meant]) !== undefined) continue;
    corrected = rename(corrected, path, meant);
    slips.push(finding);
  }
  if (slips.length === 0)
    return {
      findings: onePerPlace([...known, ...checkRules(data), ...shape.findings]),
      filled: shape.filled,
    };
  const below = collectFindings(mapOf(corrected), known).findings;
  const asWritten = below.map((finding) => ({ ...finding, path: slips.reduce(toWritten, finding.path) }));
  return { findings: [...slips, ...asWritten], filled: undefined };
}

/** A copy in which the field at `path` has another name. */
function rename(data: unknown, [key, ...rest]: Path, name: string): unknown {
  if (Array.isArray(data)) return data.map((item, at) => (at === key ? rename(item, rest, name) : item));
  const entries = Object.entries(mapOf(data)).map(([each, value]) => {
    if (each !== key) return [each, value];
    return rest.length === 0 ? [name, value] : [each, rename(value, rest, name)];
  });
  return Object.fromEntries(entries);
}

function toWritten(path: Path, slip: Finding): Path {
  const isBelow = slip.path.with(-1, slip.meant ?? '').every((key, depth) => key === path[depth]);
  return isBelow ? [...slip.path, ...path.slice(slip.path.length)] : path;
}

/**
 * Keeps the first finding of each place, because those of rules are more specific than those of the shape. It is
 * as severe as the most severe one.
 */
function onePerPlace(findings: readonly Finding[]): Finding[] {
  const byPlace = new Map<string, Finding>();
  for (const finding of findings) {
    const place = JSON.stringify(finding.path);
    const first = byPlace.get(place);
    if (first === undefined || first.isDoubt) byPlace.set(place, finding);
    else if (finding.meanwhile === undefined && !finding.isDoubt)
      byPlace.set(place, invalid(first.path, first.message));
  }
  return [...byPlace.values()];
}
