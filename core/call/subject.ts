// Who shares a full limit fairly with whom.

import type { Call } from './call.ts';

/** Users and sessions that callers only name share what their party gets: nobody gains by making them up, or by more pods. */
export type Subject = { readonly party: string; readonly user: string; readonly session: string };

/** The party of a call: its user where that is proven, else its agent. */
export function partyOf(call: Call): string {
  return call.userVerified ? `user\n${call.tenant}\n${call.user}` : agentPartyOf(call);
}

/** The party of all calls of this agent whose users are not proven. */
export function agentPartyOf({ tenant, agent }: Call): string {
  return `agent\n${tenant}\n${agent}`;
}

/** Within the party of a proven user its agents take the place of users. */
export function subjectOf(call: Call): Subject {
  return { party: partyOf(call), user: call.userVerified ? call.agent : call.user, session: call.session };
}
