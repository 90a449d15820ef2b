// The identity by which waiting calls share a limit fairly: party, user and session.

import type { Call } from './call.ts';

/** Unverified users and sessions divide their party's portion. Inventing ids or adding pods gains a caller nothing. */
export type FairnessSubject = { readonly party: string; readonly user: string; readonly session: string };

/** The party of a call: its user if verified, otherwise its agent. */
export function partyOf(call: Call): string {
  return call.userVerified ? `user\n${call.tenant}\n${call.user}` : agentPartyOf(call);
}

/** The party of all of this agent's calls that have no verified user. */
export function agentPartyOf({ tenant, agent }: Call): string {
  return `agent\n${tenant}\n${agent}`;
}

/** The subject of a call. In the party of a verified user, agents take the role of users. */
export function subjectOf(call: Call): FairnessSubject {
  return { party: partyOf(call), user: call.userVerified ? call.agent : call.user, session: call.session };
}
