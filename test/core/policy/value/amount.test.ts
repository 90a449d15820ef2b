import { describe, expect, it } from 'vitest';
import type { Unit } from '../../../../core/call/unit.ts';
import { MAX_STEPS, parseAmount } from '../../../../core/policy/value/amount.ts';

describe('parseAmount', () => {
  it.each<[Unit, unknown, number]>([
    ['Requests', '50k', 50_000],
    ['Requests', 5, 5],
    ['TotalTokens', 0, 0],
    ['USD', '25.50', 25_500_000],
    ['USD', 25, 25_000_000],
    ['ComputeSeconds', '2k', 2_000_000],
    ['ComputeSeconds', 3, 3_000],
    ['TotalTokens', '1000000G', MAX_STEPS],
    ['TotalTokens', 1e15, MAX_STEPS],
    ['USD', '1000000000.000000', MAX_STEPS],
  ])('converts %s %j to base units', (unit, raw, steps) => {
    expect(parseAmount(unit, raw)).toEqual({ kind: 'amount', steps });
  });

  it.each<[Unit, unknown, string]>([
    ['Requests', '1.5', 'an integer with an optional suffix k, M or G'],
    ['Requests', 1.5, 'an integer with an optional suffix k, M or G'],
    ['Requests', -1, 'an integer'],
    ['Requests', Number.NaN, 'an integer'],
    ['Requests', Number.POSITIVE_INFINITY, 'an integer'],
    ['Requests', null, 'an integer'],
    ['Requests', undefined, 'an integer'],
    ['Requests', true, 'an integer'],
    ['USD', 25.5, 'a dollar amount as a quoted string'],
    ['USD', '10k', 'a dollar amount as a quoted string'],
    ['TotalTokens', '1000001G', 'at most 1000000000000000'],
    ['TotalTokens', 1e15 + 1, 'at most 1000000000000000'],
    ['TotalTokens', 1e300, 'at most 1000000000000000'],
    ['ComputeSeconds', '1001G', 'at most 1000000000000'],
    ['USD', '1000000000.000001', 'at most 1000000000 dollars'],
  ])('rejects %s %j and suggests a fix', (unit, raw, fragment) => {
    expect(parseAmount(unit, raw)).toEqual({ kind: 'invalid', message: expect.stringContaining(fragment) });
  });
});
