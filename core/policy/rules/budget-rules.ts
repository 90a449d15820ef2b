// Validates the fields that make a budget last: `pace` and `cheaperModels`.

import type { Unit } from '../../call/unit.ts';
import { listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Findings in `budget.pace` and `cheaperModels` of the raw limit at `path`. */
export function checkLasting(limit: Fields, unit: Unit | undefined, path: Path): Finding[] {
  return [
    ...checkPace(mapOf(limit.budget), [...path, 'budget', 'pace']),
    ...checkCheaperModels(limit, unit, [...path, 'cheaperModels']),
  ];
}

function checkPace({ pace, period }: Fields, path: Path): Finding[] {
  if (pace === undefined || period !== 'Total') return [];
  return [
    invalid(path, 'does not go with period Total, which never ends: remove it, or give another period'),
  ];
}

function checkCheaperModels(limit: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (limit.cheaperModels === undefined) return [];
  if (limit.budget === undefined || (unit !== undefined && unit !== 'USD'))
    return [invalid(path, 'goes only with a budget in USD: move it to a limit with unit: USD and budget')];
  const entries = listOf(limit.cheaperModels).map(mapOf);
  return entries.flatMap(({ fromSpentPercent, replace, with: model }, at) => {
    if (typeof replace !== 'string') return [];
    if (replace === model)
      return [invalid([...path, at, 'with'], 'is the model that it replaces: name a cheaper one')];
    const first = entries.findIndex(
      (other) =>
        other.fromSpentPercent === fromSpentPercent && other.replace === replace && other.with === model,
    );
    return first >= 0 && first < at ? [invalid([...path, at], 'is in the list twice: remove one')] : [];
  });
}
