// Implements the unit ArgumentSum, in which a call's cost is the value of one of its arguments, in millionths. Each
// limit has a separate amount, because limits may sum different arguments of the same call. The amounts are appended to
// the cost vectors in the order of `Chain.sums`.

import { isUncertain, withoutParameters } from '../call/arguments.ts';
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

/** A sentinel amount that exceeds every possible limit. */
const TOO_MUCH = MAX_STEPS + 1;

/**
 * Parses a number, or a string such as "12.50", into millionths, rounded up. It parses decimal digits, so that sums
 * such as 0.1 + 0.2 are exact. Returns undefined if the argument is missing, negative or not a number. Also returns
 * undefined if another field is another spelling of its name, or if a body leaves it to the query, which a server may ignore.
 */
export function readSummand(args: Call['args'], argument: string): number | undefined {
  const path = argument.split('.');
  const inBody = withoutParameters(args);
  if (inBody !== undefined && path.reduce<unknown>(fieldOf, inBody) === undefined) return undefined;
  const value = path.reduce<unknown>(fieldOf, args);
  // `String()` would format very small and very large numbers in exponent notation.
  if (typeof value === 'number' && value > 0 && (value < 1e-6 || value >= 1e21))
    return value < 1 ? 1 : TOO_MUCH;
  if (typeof value !== 'number' && typeof value !== 'string') return undefined;
  const [, whole, millionths = '', beyond = ''] = DECIMAL.exec(String(value)) ?? [];
  if (whole === undefined) return undefined;
  return Math.min(TOO_MUCH, Number(whole + millionths.padEnd(6, '0')) + (Number(beyond) > 0 ? 1 : 0));
}

function fieldOf(map: unknown, name: string): unknown {
  return isMap(map) && Object.hasOwn(map, name) && !isUncertain(map, name) ? map[name] : undefined;
}

/**
 * The amounts that the call adds under these rules; undefined if no rule sums an argument. An unreadable argument adds
 * 0, because `denyUnsummed` denies the call.
 */
export function sumsOf(
  rules: readonly Pick<LimitRule, 'id' | 'argument'>[],
  { args }: Call,
): Sums | undefined {
  if (rules.every(({ argument }) => argument === undefined)) return undefined;
  return Object.fromEntries(
    rules.flatMap(({ id, argument }) =>
      argument === undefined ? [] : [[id, readSummand(args, argument) ?? 0]],
    ),
  );
}

/** The request with the amounts for `chain.sums` appended to its cost. */
export function withSums(request: DecideRequest, { rules, sums }: Chain): DecideRequest {
  if (sums.length === 0) return request;
  const { call, cost, terms } = request;
  const known = terms?.kind === 'requested' ? terms.sums : sumsOf(rules, call);
  const amounts = sums.map((at) => known?.[(rules[at] as LimitRule).id] ?? 0);
  return { ...request, cost: [...Array.from(cost).slice(0, FIRST_SUM), ...amounts] };
}

/**
 * Denies the call if a limit in the given mode sums an argument that cannot be read. Owners skip this check, because
 * only sidecars see arguments.
 */
export function denyUnsummed(
  { call, terms }: DecideRequest,
  { rules, sums }: Chain,
  mode: Mode,
): Denial | undefined {
  if (sums.length === 0 || terms?.kind === 'requested') return undefined;
  const rule = rules.find(
    ({ argument, shadow }) =>
      argument !== undefined &&
      shadow === (mode === 'Shadow') &&
      readSummand(call.args, argument) === undefined,
  );
  if (rule === undefined) return undefined;
  const detail = `A limit sums the argument ${rule.argument}: it must be one non-negative number, and in the body if there is one.`;
  return {
    class: 'FORBIDDEN',
    reason: 'ARGUMENT_NOT_SUMMED',
    waitMs: 0,
    violations: [toViolation(rule, 0, 0)],
    detail,
  };
}
