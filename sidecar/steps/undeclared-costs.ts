// The step that denies a call without a declared cost once a limit in dollars is spent. Such a call may report a cost
// when it ends. A call to a free model that may have a fee is treated in the same way.
//
// While each of its limits has money left, the call reserves nothing, so it never waits for running calls. Otherwise it
// asks for the smallest amount, and the limit steps decide on that like on any other cost.

import { withLeastCost } from '../../core/call/least-cost.ts';
import { UNIT_INDEX } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { AdmissionStep, Objection, PendingCall } from '../call/admission-step.ts';
import type { UnqueuedRequest } from '../call/call-request.ts';
import type { Governor } from '../call/governor.ts';

/** Creates the step. It must come after the steps that reserve, so that it sees what was spent during a hold. */
export function undeclaredCosts(governor: Governor): AdmissionStep {
  // If the balance of a shared limit is unknown here, its owner must decide.
  const mayBeSpent = (chain: Chain): boolean =>
    chain.rules.some(({ unit }, at) => unit === 'USD' && (governor.views.balance(chain, at)?.left ?? 0) <= 0);
  const judge = (calls: readonly PendingCall[]): Objection | undefined => {
    const call = calls.find(
      ({ request, reservations }) =>
        request.isCostUndeclared && reservations.some(({ decision }) => mayBeSpent(decision.chain)),
    );
    if (call === undefined) return undefined;
    call.request = withLeastSpend(call.request);
    return { kind: 'changed' };
  };
  return {
    begin: (admission) =>
      admission.calls.some(({ request }) => request.isCostUndeclared)
        ? { judge: () => judge(admission.calls) }
        : undefined,
    preview: (request, later) =>
      request.isCostUndeclared && later.kind !== 'deny' && mayBeSpent(later.chain)
        ? governor.check(withLeastSpend(request))
        : later,
  };
}

function withLeastSpend<Request extends UnqueuedRequest>(request: Request): Request {
  return { ...request, cost: withLeastCost(request.cost, UNIT_INDEX.USD), isCostUndeclared: false };
}
