// The checks that deny a call regardless of bucket levels, in the order in which they apply.

import type { Chain } from '../chain/chain.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { Denial } from '../denial/denial.ts';
import type { Mode } from '../policy/policy.ts';
import { denyUnsummed } from './argument-sum.ts';
import { denyForbidden, denyUnbounded, denyUnkeyed, denyUnmetered, denyWithoutTokens } from './deny.ts';
import { denyUncounted } from './uncounted-calls.ts';

/** Checks the rules in the given mode for a denial that waiting cannot resolve. Returns undefined if there is none. */
export function findPermanentDenial(request: DecideRequest, chain: Chain, mode: Mode): Denial | undefined {
  const denial = findByRules(request, chain, mode);
  const { nearMiss } = request;
  return denial !== undefined && nearMiss !== undefined && mode !== 'Shadow'
    ? denyNearMiss(nearMiss)
    : denial;
}

/** Replaces a rule's denial of a mistyped path. A change of the policy would not help, because no upstream has the path. */
export function denyNearMiss(detail: string): Denial {
  return { class: 'INVALID', reason: 'UNKNOWN_ROUTE', waitMs: 0, violations: [], detail };
}

function findByRules(request: DecideRequest, chain: Chain, mode: Mode): Denial | undefined {
  const { call, cost, isUnbounded, isWithoutTokens, why } = request;
  return (
    denyForbidden(chain, call, cost, mode) ??
    denyUnkeyed(chain.whole ?? chain, cost, mode) ??
    denyUncounted(call, chain, mode) ??
    denyUnsummed(request, chain, mode) ??
    denyUnmetered(chain, request, mode) ??
    (isWithoutTokens ? denyWithoutTokens(chain, mode) : undefined) ??
    (isUnbounded ? denyUnbounded(chain, mode, why) : undefined)
  );
}
