// The saved limits that an outer sidecar charges for a call of this one, as in a nested run.
//
// The outer sidecar always charges, so nothing that an agent sends can lift one of its limits. This sidecar leaves a
// bucket to it only if that is the very bucket which it would charge itself. See design/adr/0008-budgets-and-state.md.

import type { Call } from '../../core/call/call.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

/**
 * A rule of this sidecar whose bucket an outer one charges. If `isStricterHere`, the outer one may allow calls that this
 * one must deny. The call then also gets a provisional reservation here, which is refunded when it ends.
 */
export type OuterCharge = { readonly rule: LimitRule; readonly isStricterHere: boolean };

/** Returns those of the active `rules` that an outer sidecar charges for this call. In doubt, it leaves a rule out. */
export type FindOuterCharges = (call: Call, rules: readonly LimitRule[]) => readonly OuterCharge[];

/** Returns the request, without the rules that an outer sidecar charges. */
export function withoutOuterCharges<Request extends { readonly countedBy?: readonly string[] | undefined }>(
  request: Request,
  charges: readonly OuterCharge[],
): Request {
  if (charges.length === 0) return request;
  return { ...request, countedBy: [...(request.countedBy ?? []), ...charges.map(({ rule }) => rule.id)] };
}
