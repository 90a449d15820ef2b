// Validates one label selector: which operators take values.

import { listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';

/** All findings for the raw selector at `path`. */
export function checkSelector(selector: unknown, path: Path): Finding[] {
  return listOf(mapOf(selector).matchExpressions).flatMap((raw, position) =>
    checkExpression(mapOf(raw), [...path, 'matchExpressions', position]),
  );
}

function checkExpression(expression: Readonly<Record<string, unknown>>, path: Path): Finding[] {
  const { operator, values } = expression;
  const count = listOf(values).length;
  if (operator === 'In' || operator === 'NotIn') {
    if (values === undefined) return [invalid(path, `needs values with operator ${operator}: add them`)];
    if (Array.isArray(values) && count === 0)
      return [invalid([...path, 'values'], `must have a value with operator ${operator}`)];
  }
  if ((operator === 'Exists' || operator === 'DoesNotExist') && count > 0) {
    const message = `goes only with operator In or NotIn: remove it, or write operator: ${operator === 'Exists' ? 'In' : 'NotIn'}`;
    return [invalid([...path, 'values'], message)];
  }
  return [];
}
