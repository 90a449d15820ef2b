// Rejects limit fields that are valid by themselves but have no effect in combination with the limit's other fields, so
// that users do not rely on them. The checks rely on these facts: LLM calls have a model, tokens and a price, but no
// tool name. Tool and HTTP calls may have a tool name, but have no model or tokens. They cost dollars only if
// their client reports a cost, and a limit on those costs alone is not supported.

import type { CallKind } from '../../call/call.ts';
import { METERED_UNITS, UNIT_TABLE, type Unit, WITH_CACHE_READS } from '../../call/unit.ts';
import { isMap, listOf, mapOf } from '../../common/plain-value.ts';
import { type Finding, invalid, type Path } from '../finding.ts';
import { parseAmount } from '../value/amount.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Findings for the fields of a raw limit that can have no effect. `unit` is undefined if it is invalid. */
export function checkEffects(limit: Fields, unit: Unit | undefined, path: Path): Finding[] {
  return [
    ...checkMatch(mapOf(limit.match), unit, [...path, 'match']),
    ...checkToolUnit(mapOf(limit.match), unit, [...path, 'match']),
    ...checkCacheReads(limit, unit, [...path, 'cacheReads']),
    ...checkReserve(limit, unit, [...path, 'reserve']),
    ...checkBesideZero(limit, unit, path),
  ];
}

function checkMatch(match: Fields, unit: Unit | undefined, path: Path): Finding[] {
  const findings: Finding[] = [];
  const isMetered = unit !== undefined && METERED_UNITS.has(unit);
  if (isMetered && match.tools !== undefined) {
    findings.push(invalid([...path, 'tools'], explainTools(unit)));
  } else if (match.tools !== undefined && hasOnly(match.kinds, ['LLM'])) {
    const message =
      'has no effect unless match.kinds includes Tool: add Tool to match.kinds, or remove this field';
    findings.push(invalid([...path, 'tools'], message));
  }
  if (isMetered && hasOnly(match.kinds, ['Tool', 'HTTP']))
    findings.push(invalid([...path, 'kinds'], explainKinds(unit)));
  if (match.models !== undefined && hasOnly(match.kinds, ['Tool', 'HTTP'])) {
    const message =
      'has no effect unless match.kinds includes LLM, because only LLM calls have a model: add LLM, or remove this field';
    findings.push(invalid([...path, 'models'], message));
  } else if (match.models !== undefined && match.tools !== undefined) {
    const message =
      'cannot be combined with match.tools, because tool calls have no model: use two separate limits';
    findings.push(invalid([...path, 'models'], message));
  }
  return findings;
}

function explainTools(unit: Unit): string {
  return unit === 'USD'
    ? 'is not supported with unit USD: remove it to limit the cost of model calls and tools together, or use unit ToolCalls'
    : `has no effect with unit ${unit}, because tool calls do not consume that unit: remove it, or use unit ToolCalls`;
}

function explainKinds(unit: Unit): string {
  return unit === 'USD'
    ? 'must include LLM with unit USD: add LLM, or use unit Requests'
    : `matches no calls that consume ${unit}, because only LLM calls do: add LLM, or use unit Requests`;
}

/** Whether `kinds` is set and is a subset of `these`. */
function hasOnly(kinds: unknown, these: readonly CallKind[]): boolean {
  const given = listOf(kinds);
  return given.length > 0 && given.every((kind) => these.some((each) => each === kind));
}

function checkToolUnit(match: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (unit === undefined || UNIT_TABLE[unit].measure !== 'count' || !UNIT_TABLE[unit].targetsTools) return [];
  if (hasOnly(match.kinds, ['LLM'])) {
    const message = `matches no calls that consume ${unit}, because only tool calls do: add Tool, or use unit Requests`;
    return [invalid([...path, 'kinds'], message)];
  }
  if (match.models === undefined) return [];
  return [
    invalid(
      [...path, 'models'],
      `has no effect with unit ${unit}, because tool calls have no model: remove it`,
    ),
  ];
}

function checkCacheReads({ cacheReads }: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (cacheReads === undefined || unit === undefined || unit in WITH_CACHE_READS) return [];
  const why = unit === 'USD' ? 'which uses the price of cached tokens' : 'which does not count input tokens';
  return [invalid(path, `has no effect with unit ${unit}, ${why}: remove it`)];
}

function checkReserve({ reserve, rates }: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (reserve === 'Learned' && listOf(rates).some((rate) => mapOf(rate).strict === true)) {
    const message =
      'may not be Learned with a strict rate, which reserves the maximum cost of a call: remove it, or set it to Strict';
    return [invalid(path, message)];
  }
  if (reserve === undefined || unit === undefined) return [];
  if (UNIT_TABLE[unit].measure !== 'count' && unit !== 'Concurrency') return [];
  return [
    invalid(path, `has no effect with unit ${unit}, because every call counts as exactly 1: remove it`),
  ];
}

/**
 * Reports `onLimit` and `warnAt` on a limit of 0. They have no effect there, because no call waits and nothing is used.
 */
function checkBesideZero(limit: Fields, unit: Unit | undefined, path: Path): Finding[] {
  const zero = zeroOf(limit, unit);
  if (zero === undefined || limit.overrides !== undefined) return [];
  const saysSomething = {
    onLimit: isMap(limit.onLimit) && Object.keys(limit.onLimit).length > 0,
    warnAt: listOf(limit.warnAt).length > 0,
  };
  return (['onLimit', 'warnAt'] as const)
    .filter((field) => saysSomething[field])
    .map((field) =>
      invalid([...path, field], `has no effect with ${zero}, which denies every call: remove it`),
    );
}

/** The zero bound as the user wrote it, for use in messages; undefined if the limit is not 0. */
function zeroOf(limit: Fields, unit: Unit | undefined): string | undefined {
  if (unit === 'Concurrency') return limit.max === 0 ? 'max 0' : undefined;
  const forbids = listOf(limit.rates).some((rate) => isZero(unit, mapOf(rate).limit));
  return forbids ? 'limit 0' : undefined;
}

function isZero(unit: Unit | undefined, raw: unknown): boolean {
  if (unit === undefined) return false;
  const amount = parseAmount(unit, raw);
  return amount.kind === 'amount' && amount.steps === 0;
}
