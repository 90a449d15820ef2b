// The admission step that denies a call if a rule needs a fact that Flyball could not read.

import { denyMissingFact } from '../../core/decide/missing-facts.ts';
import { denyNearMiss } from '../../core/decide/permanent-denial.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { ActiveRules } from '../call/active-rules.ts';
import type { AdmissionStep, DenyObjection, PendingCall } from '../call/admission-step.ts';
import type { UnqueuedRequest } from '../call/call-request.ts';

export function missingFacts(active: ActiveRules): AdmissionStep {
  const judge = (calls: readonly PendingCall[]): DenyObjection | undefined => {
    for (const call of calls) {
      const found = active.factDenialOf(call.request.call, call.request.missing);
      if (found?.isShadow === false)
        return { kind: 'deny', call, denial: toSent(call.request, found.denial) };
      call.shadow = found?.denial ?? call.request.shadow;
    }
    return undefined;
  };
  return {
    begin: (admission) =>
      admission.calls.some(({ request }) => request.missing !== undefined)
        ? { judge: () => judge(admission.calls), review }
        : undefined,
    preview: (request, later) => {
      const found = active.factDenialOf(request.call, request.missing);
      if (found?.isShadow !== false) return later;
      return { kind: 'deny', chain: later.chain, denial: toSent(request, found.denial) };
    },
  };
}

function toSent({ nearMiss }: Pick<UnqueuedRequest, 'nearMiss'>, denial: Denial): Denial {
  return nearMiss === undefined ? denial : denyNearMiss(nearMiss);
}

/**
 * If a body was not read, every limit on a model or on the cost applies to it. Such a limit might have allowed the call,
 * so the denial must name the body as the cause.
 */
function review({ call, denial }: DenyObjection): DenyObjection | undefined {
  const { missing } = call.request;
  if (denial.class !== 'FORBIDDEN' || !missing?.facts.includes('cost')) return undefined;
  const fact = denial.reason === 'ROUTE_NOT_METERED' ? 'cost' : 'model';
  return { kind: 'deny', call, denial: denyMissingFact(fact, missing, denial.violations[0]?.policy) };
}
