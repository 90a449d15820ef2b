// Validates a limit with unit ArgumentSum: it must name the argument and the tools.

import type { Unit } from '../../call/unit.ts';
import { listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { parseAmount } from '../value/amount.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Findings of a limit of any unit as written. */
export function checkSum(limit: Fields, unit: Unit, path: Path): Finding[] {
  const { argument, match, reserve, rates, budget } = limit;
  const at = (isWrong: boolean, where: Path, message: string): Finding[] =>
    isWrong ? [invalid([...path, ...where], message)] : [];
  if (unit !== 'ArgumentSum')
    return at(
      argument !== undefined,
      ['argument'],
      `has no effect with unit ${unit}: remove it or count ArgumentSum`,
    );
  const checkZero = (bound: unknown, where: Path): Finding[] => {
    const amount = parseAmount(unit, mapOf(bound).limit);
    const isZero = amount.kind === 'amount' && amount.steps === 0;
    return at(
      isZero,
      [...where, 'limit'],
      'leaves nothing to sum: raise it, or deny the tool by restrictedTools',
    );
  };
  return [
    ...at(argument === undefined, [], 'does not say what ArgumentSum sums: add argument, such as amount'),
    ...at(
      mapOf(match).tools === undefined,
      [],
      'would deny every call without that argument: add match.tools',
    ),
    ...at(
      reserve !== undefined,
      ['reserve'],
      'has no effect with unit ArgumentSum, which is exact: remove it',
    ),
    ...checkZero(budget, ['budget']),
    ...listOf(rates).flatMap((rate, position) => checkZero(rate, ['rates', position])),
  ];
}
