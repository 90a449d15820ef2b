// Validates the key parts that a policy names, and collects the custom ones.

import { type CustomPart, KEY_PARTS } from '../../call/call.ts';
import { isCustomPart, MAX_CUSTOM_PARTS } from '../../call/custom-parts.ts';
import { listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path, valueAt } from '../finding.ts';
import { hintFor } from '../shape.ts';
import { customPartsIn } from '../when/when.ts';
import { checkRepeats } from './limit-rules.ts';
import { whenPathsOf } from './when-rules.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Returns the sorted custom key parts that a `spec` uses in `per`, `match.keys` or expressions. */
export function customPartsOf(spec: Fields): CustomPart[] {
  const inLimits = listOf(spec.limits)
    .map(mapOf)
    .flatMap(({ per, match }) => [...listOf(per), ...Object.keys(mapOf(mapOf(match).keys))])
    .filter((part) => typeof part === 'string')
    .filter(isCustomPart);
  const inExpressions = whenPathsOf(spec)
    .map((path) => valueAt({ spec }, path))
    .flatMap((source) => (typeof source === 'string' ? customPartsIn(source) : []));
  return [...new Set([...inLimits, ...inExpressions])].sort();
}

/** Validates the key parts in a raw `spec`. */
export function checkKeys(spec: Fields): Finding[] {
  const { length } = customPartsOf(spec);
  const tooMany = `references ${length} labels, claims and tags, but a policy may reference at most ${MAX_CUSTOM_PARTS}: remove some`;
  return [
    ...(length > MAX_CUSTOM_PARTS ? [invalid(['spec'], tooMany)] : []),
    ...listOf(spec.limits)
      .map(mapOf)
      .flatMap(({ per, match }, at) => [
        ...listOf(per).flatMap((part, position) =>
          checkMisspelledPart(part, ['spec', 'limits', at, 'per', position]),
        ),
        ...Object.entries(mapOf(mapOf(match).keys)).flatMap(([part, globs]) =>
          checkRepeats(globs, ['spec', 'limits', at, 'match', 'keys', part]),
        ),
      ]),
  ];
}

/** Reports a misspelled fixed key part. Other invalid parts are reported by schema validation. */
function checkMisspelledPart(part: unknown, path: Path): Finding[] {
  if (KEY_PARTS.some((known) => known === part) || (typeof part === 'string' && isCustomPart(part)))
    return [];
  const hint = hintFor(KEY_PARTS, part);
  return hint === '' ? [] : [invalid(path, `must be one of ${KEY_PARTS.join(', ')}${hint}`)];
}
