// Finds the next reservation to make for a call that can run several models. See core/decide/model-groups.ts.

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
 * Returns the request for the next group of buckets, or undefined if the call has reservations in all groups. `toCall`
 * maps each model's call to the call that limits are matched against, such as a payer's call.
 */
export function nextGroupRequest(
  governor: Governor,
  pending: PendingCall,
  toCall: (call: Call) => Call = (call) => call,
): CallRequest | undefined {
  const { request, reservations } = pending;
  const all: ModelRequest[] = [{ ...request, role: 'requested' }, ...(request.otherModels ?? [])];
  // The request has a single output cap. Every model must accept that cap, and every earlier reservation relies on it.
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
  // Check for a forbidden model first, so that the call does not wait needlessly for another limit.
  const forbidden = models.find(({ isForbidden }) => isForbidden);
  const reserved = reservedBuckets(pending);
  const next = (forbidden && nextGroup([forbidden], reserved)) ?? nextGroup(models, reserved);
  return next && { ...request, ...next };
}
