// Validates a strict rate: its bucket must fit a call, and none of its fields may be ignored.

import type { Unit } from '../../call/unit.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { isLogged, leastStrictBucket, MOST_LOGGED } from '../strict.ts';
import { parseAmount } from '../value/amount.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Findings for a raw rate; none if it is not strict, or its limit is invalid. */
export function checkStrict(rate: Fields, unit: Unit, path: Path): Finding[] {
  const limit = parseAmount(unit, rate.limit);
  if (rate.strict !== true || limit.kind === 'invalid') return [];
  if (limit.steps === 0) {
    const message = 'has no effect with limit 0, which forbids every call: remove it';
    return [invalid([...path, 'strict'], message)];
  }
  const burst = parseAmount(unit, rate.burst);
  const written = burst.kind === 'invalid' ? undefined : burst.steps;
  if (isLogged(unit, limit.steps)) return written === undefined ? [] : [besideLog(unit, path)];
  return checkBucket(limit.steps, written, path);
}

function besideLog(unit: Unit, path: Path): Finding {
  const message = `has no effect beside strict, which counts up to ${MOST_LOGGED} ${unit} one by one: remove it`;
  return invalid([...path, 'burst'], message);
}

function checkBucket(limit: number, burst: number | undefined, path: Path): Finding[] {
  const least = leastStrictBucket(limit);
  if (burst === undefined) {
    const message = 'is too small to be strict: its bucket would hold one call and never refill; raise it';
    return least < limit ? [] : [invalid([...path, 'limit'], message)];
  }
  if (burst >= limit) {
    const message =
      'must be below limit if strict is true, or nothing is left to refill: lower it or remove it';
    return [invalid([...path, 'burst'], message)];
  }
  if (burst >= least) return [];
  const message =
    'has no effect beside strict, where the bucket holds a fifth of limit: raise it above that or remove it';
  return [invalid([...path, 'burst'], message)];
}
