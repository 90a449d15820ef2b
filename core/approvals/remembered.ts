// Decides which later calls a verdict applies to. An approval is never remembered for a whole action, such as every
// push, because an injected instruction could then use it.

import type { Approval, ApproverVerdict, Question, RememberScope } from './approval.ts';

/** Maximum number of user messages that one request tracks. At this number, a denial applies after any message. */
export const MAX_TURNS = 8;

/** Returns the scopes for which an approval of this request can be remembered. */
export function rememberScopesOf({
  session,
  repeatKey,
  addresses = [],
  isDeferred,
}: Question): RememberScope[] {
  if (isDeferred) return [];
  return [
    ...(session !== undefined && repeatKey !== undefined ? (['session'] as const) : []),
    ...(addresses.length > 0 ? (['always'] as const) : []),
  ];
}

/** Describes the later calls that a scope allows, as the object of "allows". It contains the addresses: never log it. */
export function describeScope({ agent, addresses = [] }: Question, scope: RememberScope): string {
  const names = addresses.join(', ');
  if (scope === 'always') return `${names} in all sessions of ${agent}`;
  return `this call${names && ` and ${names}`} for the rest of the session`;
}

/** Returns why the verdict's `remember` is invalid, as text that follows the name of that option. */
export function findScopeProblem(
  request: Approval,
  { isYes, remember: scope }: ApproverVerdict,
): string | undefined {
  if (scope === undefined) return undefined;
  if (request.budget !== undefined || !isYes) return 'may only be set when approving a tool call';
  if (request.state !== 'open') return 'may only be set for a request that has no verdict yet';
  if (request.isDeferred)
    return 'may not be set for a deferred call, which would then run each time that it is resumed';
  if (rememberScopesOf(request).includes(scope)) return undefined;
  return scope === 'session'
    ? 'cannot be "session": the call belongs to no session'
    : 'cannot be "always": the call has no unknown address, or only a shared host without an owner';
}

/**
 * Returns the approvals that outlast a restore: those that are remembered. Each counts as used, because its own call may
 * have run since the backup.
 */
export function toRestorable(list: readonly Approval[]): Approval[] {
  return list.flatMap((each) => (each.remember === undefined ? [] : { ...each, state: 'used', claim: '' }));
}

/** Returns a remembered approval that allows the call, if there is one. Each address may have its own. */
export function findRemembered(list: readonly Approval[], question: Question): Approval | undefined {
  const { agent, user, session, repeatKey, addresses = [], isOnlyAddresses } = question;
  // Only an approval that is used up keeps a resumed call from running twice.
  if (question.isDeferred) return undefined;
  const own = list.filter(
    (each) =>
      (each.remember === 'always' || (each.remember === 'session' && each.session === session)) &&
      each.agent === agent &&
      each.user === user,
  );
  const repeated = own.find((each) => each.remember === 'session' && each.repeatKey === repeatKey);
  if (repeated !== undefined || !isOnlyAddresses) return repeated;
  const trusted = addresses.map((address) => own.find((each) => each.addresses?.includes(address)));
  return trusted.every(Boolean) ? trusted[0] : undefined;
}

/**
 * Returns the request in this state that applies to a call, given all requests with its subject. It applies until the
 * user's next message. For a call that shows no user message, the newest request decides.
 */
export function findInTurn(
  requests: readonly Approval[],
  state: 'denied' | 'used',
  { turn }: Question,
): Approval | undefined {
  const applies = ({ askedMs, turns = [] }: Approval): boolean =>
    turn === undefined
      ? requests.every((other) => other.askedMs <= askedMs)
      : turns.includes(turn) || turns.length >= MAX_TURNS;
  return requests.find((request) => request.state === state && applies(request));
}
