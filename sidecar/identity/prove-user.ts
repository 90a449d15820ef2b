// Verifies the user of a request by its token.

import type { Authenticated } from '../transport/http1/head.ts';
import type { SidecarTokens, TokenCheck } from './user-tokens.ts';

/** The result of verifying a request's user. `unproven` means that the request has no token, and needs none. */
export type UserProof = { readonly kind: 'unproven' } | TokenCheck;

const UNPROVEN: UserProof = { kind: 'unproven' };
const CONTRADICTION: UserProof = {
  kind: 'refused',
  detail: 'The flyball-user header does not match the user in the user token.',
};

/**
 * Verifies the request's user, and calls `proven` once. The callback is synchronous if the request has no token or a
 * cached token, so such requests never wait. A new token is verified asynchronously. The user of a gateway needs no
 * token, because the gateway has authenticated it.
 */
export function proveUser(
  tokens: SidecarTokens,
  headers: { get(name: string): string | undefined },
  authenticated: Authenticated | undefined,
  proven: (proof: UserProof) => void,
): void {
  const token = headers.get(tokens.header);
  const check = authenticated ? toVerified(authenticated) : token !== undefined && tokens.check(token);
  if (check === false) {
    proven(tokens.withoutToken === 'deny' ? tokenRequired(tokens) : UNPROVEN);
    return;
  }
  const named = headers.get('flyball-user');
  const conclude = (proof: UserProof): void => {
    const isContradicted = proof.kind === 'verified' && named !== undefined && named !== proof.user;
    proven(isContradicted ? CONTRADICTION : proof);
  };
  if (check instanceof Promise) void check.then(conclude);
  else conclude(check);
}

function tokenRequired({ header }: SidecarTokens): UserProof {
  return { kind: 'refused', detail: `A user token is required: send it in the ${header} header.` };
}

function toVerified({ user, claims, recheck }: Authenticated): TokenCheck | Promise<TokenCheck> {
  const conclude = (detail: string | undefined): TokenCheck =>
    detail === undefined ? { kind: 'verified', user, claims } : { kind: 'refused', detail };
  const problem = recheck?.();
  return problem instanceof Promise ? problem.then(conclude) : conclude(problem);
}
