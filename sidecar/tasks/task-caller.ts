// The owner of a task.

import { hash } from 'node:crypto';
import { type Call, type CallUser, ownerOf } from '../../core/call/call.ts';

/**
 * Returns the `caller` of a `TaskKey`. An unverified user and a verified user with the same name are different callers.
 */
export function taskCallerOf(call: Pick<Call, 'tenant' | 'agent'> & CallUser): string {
  const { user, userVerified } = ownerOf(call);
  return hash('sha256', JSON.stringify([call.tenant, call.agent, user, userVerified])).slice(0, 32);
}

/**
 * Returns the `caller` for the same names from an untrusted account. That account could otherwise reach the owner's task,
 * because a task's id follows from its idempotency key.
 */
export function inOtherAccount(caller: string): string {
  return hash('sha256', `other account ${caller}`).slice(0, 32);
}
