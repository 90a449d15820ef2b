// Finds the next reservation of a call that can run several models. See core/decide/model-groups.ts.

import type { Call } from '../../core/call/call.ts';
import { type ModelRequest, nextGroup } from '../../core/decide/model-groups.ts';
import { lowerOutput } from '../../core/decide/output-cap.ts';
import { bucketIdOf } from '../../core/decide/payer-call.ts';
import type { PendingCall } from '../call/admission-step.ts';
import type { CallRequest } from '../call/call-request.ts';
import type { Governor } from '../call/governor.ts';

/** The buckets in which the call has a reservation, by `bucketIdOf`. */
export function reservedBuckets({ reservations }: PendingCall): Set<string> {
  return new Set(
    reservations.flatMap(({ decision, request, group }) => [
      ...decision.chain.rules.map((rule) => bucketIdOf(rule, request.call)),
      ...(group?.buckets ?? []),
    ]),
  );
}

/**
 * The request for the next group of buckets; undefined if the call has reserved in all of them. `toCall` maps the call
 * of each model to the one whose limits apply, such as a payer's.
 */
export function nextGroupRequest(
  governor: Governor,
  pending: PendingCall,
  toCall: (call: Call) => Call = (call) => call,
): CallRequest | undefined {
  const { request, reservations } = pending;
  const all: ModelRequest[] = [{ ...request, role: 'requested' }, ...(request.otherModels ?? [])];
  // The request has one output cap, which every model must accept and every earlier reservation relies on.
  const capTokens = Math.min(
    ...all.map(({ output }) => output?.tokens ?? Number.POSITIVE_INFINITY),
    ...reservations.map(({ decision }) => decision.cap?.tokens ?? Number.POSITIVE_INFINITY),
  );
  const models = all.map((each) => {
    const model = { ...lowerOutput(each, capTokens), call: toCall(each.call) };
    const preview = governor.check({ ...request, ...model });
    const isForbidden = preview.kind === 'deny' && preview.denial.class === 'FORBIDDEN';
    return { ...model, rules: preview.chain?.rules ?? [], isForbidden };
  });
  // A forbidden model comes first, so that the call does not wait needlessly for another limit.
  const forbidden = models.find(({ isForbidden }) => isForbidden);
  const reserved = reservedBuckets(pending);
  const next = (forbidden && nextGroup([forbidden], reserved)) ?? nextGroup(models, reserved);
  return next && { ...request, ...next };
}
