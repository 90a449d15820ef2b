// The identity used for fair queueing of waiting calls: party, user and session.

import type { Call } from './call.ts';

/**
 * The fair-queueing hierarchy of a call. Unverified users and sessions only subdivide their party's portion, so a
 * caller cannot gain capacity by inventing ids or adding pods.
 */
export type FairnessSubject = { readonly party: string; readonly user: string; readonly session: string };

/** The call's party, the top level of fair queueing: its user if verified, otherwise its agent. */
export function partyOf(call: Call): string {
  return call.userVerified ? `user\n${call.tenant}\n${call.user}` : agentPartyOf(call);
}

/**
 * Returns the fair-queueing party for this agent. It is shared by all of the agent's calls that have no verified user.
 */
export function agentPartyOf({ tenant, agent }: Call): string {
  return `agent\n${tenant}\n${agent}`;
}

/** The call's fair-queueing identity. For a verified user, the `user` level holds the agent name instead. */
export function subjectOf(call: Call): FairnessSubject {
  return { party: partyOf(call), user: call.userVerified ? call.agent : call.user, session: call.session };
}
