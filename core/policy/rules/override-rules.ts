// Validates `overrides`. Each override must refer only to parts of the limit's key, and its amount must be valid for
// the limit itself.

import { UNITS, type Unit } from '../../call/unit.ts';
import { listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { MOST_CONCURRENT } from '../policy.ts';
import { isLogged, MOST_LOGGED } from '../strict.ts';
import { parseAmount } from '../value/amount.ts';
import { checkAmount, checkBucket, checkUntil } from './limit-rules.ts';
import { MOST_SESSIONS } from './session-rules.ts';

type Fields = Readonly<Record<string, unknown>>;

const MOST: Partial<Record<Unit, number>> = { Concurrency: MOST_CONCURRENT, Sessions: MOST_SESSIONS };

/** Findings for the overrides of the raw limit at `path`. */
export function checkOverrides(limit: Fields, path: Path): Finding[] {
  if (limit.overrides === undefined) return [];
  const [rate, secondRate] = listOf(limit.rates).map(mapOf);
  if (secondRate !== undefined)
    return [
      invalid(
        [...path, 'overrides'],
        'may only be used with a single rate: define a separate limit for each window',
      ),
    ];
  const unit = UNITS.find((known) => known === limit.unit);
  return listOf(limit.overrides)
    .map(mapOf)
    .flatMap((override, position) => {
      const at = [...path, 'overrides', position];
      return [
        ...Object.keys(mapOf(override.key))
          .filter((part) => !listOf(limit.per).includes(part))
          .map((part) =>
            invalid(
              [...at, 'key', part],
              'is not listed in per: use the same spelling as in per, such as {"label:team": sales}, or add it to per',
            ),
          ),
        ...(unit === undefined ? [] : checkAmount(override, 'limit', unit, at)),
        ...(unit === undefined ? [] : checkSize(override, rate, unit, at)),
        ...checkUntil(override, at),
      ];
    });
}

function checkSize(override: Fields, rate: Fields | undefined, unit: Unit, path: Path): Finding[] {
  const amount = parseAmount(unit, override.limit);
  if (amount.kind === 'invalid' || amount.steps === 0) return [];
  const most = MOST[unit];
  if (most !== undefined)
    return amount.steps > most
      ? [invalid([...path, 'limit'], `must be at most ${most} with unit ${unit}`)]
      : [];
  const written = parseAmount(unit, rate?.limit);
  if (rate?.strict !== true || written.kind === 'invalid') return [];
  // A key keeps its bucket when an override starts or ends, and a sliding window log cannot be converted to a token
  // bucket or back.
  const isLog = isLogged(unit, written.steps);
  if (isLog === isLogged(unit, amount.steps)) return isLog ? [] : checkBucket(amount.steps, undefined, path);
  const message =
    `must be ${isLog ? 'at most' : 'above'} ${MOST_LOGGED}, like the rate's limit, because strict rates of up to ` +
    `${MOST_LOGGED} ${unit} use a different algorithm: change it, or remove strict`;
  return [invalid([...path, 'limit'], message)];
}
