// The unit ArgumentSum: what a call costs is the value of one of its arguments, in millionths. Limits may sum different arguments of
// one call, so each has its amount behind the vectors of the cost, in the order of `Chain.sums`.

import type { Call } from '../call/call.ts';
import { FIRST_SUM } from '../call/cost.ts';
import type { Chain } from '../chain/chain.ts';
import type { DecideRequest, Sums } from '../chain/decide-request.ts';
import { isMap } from '../common/plain-value.ts';
import type { Denial } from '../denial/denial.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';
import { toViolation } from './deny.ts';

const DECIMAL = /^(\d{1,32})(?:\.(\d{1,6})(\d{0,32}))?$/;

/** No limit is so large. */
const TOO_MUCH = MAX_STEPS + 1;

/**
 * The millionths of an argument, rounded up: of a number, or of a text such as "12.50". Read digit by digit, so 0.1 and 0.2 are 0.3.
 * Undefined where it is missing, negative or anything else, and where a server that ignores letter case could read another field.
 */
export function readSummand(args: Call['args'], argument: string): number | undefined {
  const value = argument.split('.').reduce<unknown>(fieldOf, args);
  // JavaScript writes these with an exponent.
  if (typeof value === 'number' && value > 0 && (value < 1e-6 || value >= 1e21))
    return value < 1 ? 1 : TOO_MUCH;
  if (typeof value !== 'number' && typeof value !== 'string') return undefined;
  const [, whole, millionths = '', beyond = ''] = DECIMAL.exec(String(value)) ?? [];
  if (whole === undefined) return undefined;
  return Math.min(TOO_MUCH, Number(whole + millionths.padEnd(6, '0')) + (Number(beyond) > 0 ? 1 : 0));
}

function fieldOf(map: unknown, name: string): unknown {
  if (!isMap(map) || !Object.hasOwn(map, name)) return undefined;
  const upper = name.toUpperCase();
  return Object.keys(map).some((key) => key !== name && key.toUpperCase() === upper) ? undefined : map[name];
}

/** What this call adds under these rules; undefined where none of them sums. What cannot be read adds nothing: it is denied. */
export function sumsOf(rules: readonly LimitRule[], { args }: Call): Sums | undefined {
  if (rules.every(({ argument }) => argument === undefined)) return undefined;
  return Object.fromEntries(
    rules.flatMap(({ id, argument }) =>
      argument === undefined ? [] : [[id, readSummand(args, argument) ?? 0]],
    ),
  );
}

/** The request with a cost that this chain can read. */
export function withSums(request: DecideRequest, { rules, sums }: Chain): DecideRequest {
  if (sums.length === 0) return request;
  const { call, cost, terms } = request;
  const known = terms?.kind === 'asked' ? terms.sums : sumsOf(rules, call);
  const amounts = sums.map((at) => known?.[(rules[at] as LimitRule).id] ?? 0);
  return { ...request, cost: [...Array.from(cost).slice(0, FIRST_SUM), ...amounts] };
}

/** Refusals because a limit of this mode sums what cannot be read. An owner sees no arguments: the sidecar has looked. */
export function denyUnsummed(
  { call, terms }: DecideRequest,
  { rules, sums }: Chain,
  mode: Mode,
): Denial | undefined {
  if (sums.length === 0 || terms?.kind === 'asked') return undefined;
  const rule = rules.find(
    ({ argument, shadow }) =>
      argument !== undefined &&
      shadow === (mode === 'Shadow') &&
      readSummand(call.args, argument) === undefined,
  );
  if (rule === undefined) return undefined;
  const detail = `A limit sums the argument ${rule.argument}: it must be there once, as a number that is not negative.`;
  return {
    class: 'FORBIDDEN',
    reason: 'ARGUMENT_NOT_SUMMED',
    waitMs: 0,
    violations: [toViolation(rule, 0, 0)],
    detail,
  };
}
