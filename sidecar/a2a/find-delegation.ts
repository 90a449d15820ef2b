// Finds the agents that a request is made for, from its baggage.

import { type Delegation, MAX_DELEGATION_DEPTH } from '../../core/call/delegation.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { unavailable } from '../../core/decide/deny.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { denial } from '../call/denials.ts';
import type { Delegations, FoundDelegation } from './delegations.ts';

/** With a denial, the request must not be made. */
type DelegationProof = { readonly delegation?: Delegation | undefined; readonly denial?: Denial };

const UNKNOWN_PAYERS = 'The call is made for another agent, and the control plane cannot say for which.';
const TOO_DEEP = `At most ${MAX_DELEGATION_DEPTH} agents in a row may call each other.`;

/** Calls `found` once, synchronously unless the control plane must be asked. An unknown id is ignored. */
export function findDelegation(
  delegations: Delegations,
  baggage: string,
  found: (proof: DelegationProof) => void,
): void {
  const conclude = (delegation: FoundDelegation): void => {
    if (delegation === 'unavailable')
      found({ denial: unavailable('OWNER_MISSING', hashString(baggage), UNKNOWN_PAYERS) });
    else if ((delegation?.depth ?? 0) > MAX_DELEGATION_DEPTH)
      found({ delegation, denial: denial('FORBIDDEN', 'SUBAGENT_TOO_DEEP', TOO_DEEP) });
    else found({ delegation });
  };
  const finding = delegations.find(baggage);
  if (finding instanceof Promise) void finding.then(conclude);
  else conclude(finding);
}
