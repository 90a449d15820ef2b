// The port through which a call waits for the approval of a person. `approvals/` implements it.

import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { FinalDecision, Preview } from '../../core/decide/decision.ts';
import type { CallRequest } from './call-request.ts';
import type { Waited } from './waited.ts';
import type { Hold } from './waiting-calls.ts';

/** Call `giveBack` if an allowed call is never made, and its caller never learned that it was allowed. */
export type GatedDecision = FinalDecision & { readonly giveBack?: (() => void) | undefined };

export type GatedRequest = DecideRequest & Pick<CallRequest, 'target' | 'review' | 'personWaitMs'>;

/** Decides instead of the governor while a policy may ask a person. */
export interface ApprovalPort {
  /** False if no active policy asks a person: calls then go straight to the governor. */
  readonly isOn: boolean;
  /** As `Governor.decide`. */
  decide(
    request: GatedRequest,
    decided: (decision: GatedDecision, waited: Waited) => void,
  ): GatedDecision | Hold;
  /** As `Governor.check`. A tool call that needs an approval would be held, but no person is asked. */
  check(request: DecideRequest): Preview;
}
