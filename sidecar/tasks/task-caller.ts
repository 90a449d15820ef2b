// The owner of a task.

import { hash } from 'node:crypto';
import type { Call } from '../../core/call/call.ts';

/** The `caller` of a `TaskKey`. An unverified user is a different caller from a verified user of the same name. */
export function taskCallerOf({
  tenant,
  agent,
  user,
  userVerified,
}: Pick<Call, 'tenant' | 'agent' | 'user' | 'userVerified'>): string {
  return hash('sha256', JSON.stringify([tenant, agent, user, userVerified])).slice(0, 32);
}
