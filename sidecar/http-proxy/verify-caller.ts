// Finds out from its headers for whom a request is made: which user, and which calling agents. Exchanges, sockets and
// tunnels all begin with this.

import type { Delegation } from '../../core/call/delegation.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { findDelegation } from '../a2a/find-delegation.ts';
import { identityInvalid, malformed } from '../call/denials.ts';
import { proveUser } from '../identity/prove-user.ts';
import type { RequestHeaders } from './header-pass.ts';
import type { ProxyContext } from './proxy-context.ts';

/** With a denial, the request must not be made. */
export type VerifiedCaller = {
  readonly verifiedUser?: string | undefined;
  readonly delegation?: Delegation | undefined;
  readonly denial?: Denial | undefined;
};

/**
 * Calls `done` once, when the limits of the calling agents are active. That is at once, unless a new token must be
 * verified or the control plane asked. The client may have disconnected meanwhile.
 */
export function verifyCaller(
  { userTokens, delegations, governor }: Pick<ProxyContext, 'userTokens' | 'delegations' | 'governor'>,
  { repeated, single }: RequestHeaders,
  done: (caller: VerifiedCaller) => void,
): void {
  if (repeated !== undefined) {
    const detail = `The header ${repeated.name} must be sent once.`;
    done({ denial: repeated.role === 'identity' ? identityInvalid(detail) : malformed(detail) });
    return;
  }
  proveUser(userTokens, single, (proof) => {
    const verifiedUser = proof.kind === 'verified' ? proof.user : undefined;
    const baggage = single.get('baggage');
    if (proof.kind === 'refused') done({ denial: identityInvalid(proof.detail) });
    else if (baggage === undefined) done({ verifiedUser });
    else
      findDelegation(delegations, baggage, ({ delegation, denial }) => {
        if (delegation !== undefined) governor.activatePayers(delegation);
        done({ verifiedUser, delegation, denial });
      });
  });
}
