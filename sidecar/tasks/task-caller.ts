// The owner of a task.

import { hash } from 'node:crypto';
import type { Call } from '../../core/call/call.ts';

/**
 * Returns the `caller` of a `TaskKey`. An unverified user and a verified user with the same name are different callers.
 */
export function taskCallerOf({
  tenant,
  agent,
  user,
  userVerified,
}: Pick<Call, 'tenant' | 'agent' | 'user' | 'userVerified'>): string {
  return hash('sha256', JSON.stringify([tenant, agent, user, userVerified])).slice(0, 32);
}
