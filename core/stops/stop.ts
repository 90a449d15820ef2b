// Matches calls against stops. A stop denies every call of its target, regardless of limits, until it ends or is
// lifted.

import type { AgentNames } from '../call/agent-names.ts';
import type { Call } from '../call/call.ts';
import { toTimestamp } from '../common/timestamp.ts';
import type { Denial } from '../denial/denial.ts';
import { matchesTool, matchingActions } from '../policy/agent-tools.ts';
import type { Stop, StopTarget } from '../policy/stop-rule.ts';
import { isInScope } from '../policy/tenant-scope.ts';
import { matchesAgent, matchesGlob } from '../policy/value/glob.ts';
import { coversKeys } from './key-globs.ts';

/** The matching stop that lasts longest; undefined if none matches. `runaways` are the runaway ids of the call. */
export function findStop(
  stops: readonly Stop[],
  call: Call,
  wallMs: number,
  runaways?: readonly string[],
): Stop | undefined {
  let found: Stop | undefined;
  for (const stop of stops) {
    const { runaway } = stop.target;
    if (runaway !== undefined && runaways?.includes(runaway) !== true) continue;
    if (!isInScope(stop, call.tenant)) continue;
    if (stop.untilMs > (found?.untilMs ?? wallMs) && reaches(stop.target, call)) found = stop;
  }
  return found;
}

/** Stopping an agent also stops the calls that other agents make on its behalf. */
function reaches(target: StopTarget, call: Call): boolean {
  if (covers(target, call)) return true;
  return (
    call.delegation?.payers.some((payer) =>
      covers(target, { ...call, ...payer, agentAlias: payer.agentAlias, keys: payer.keys }),
    ) === true
  );
}

function covers(target: StopTarget, call: Call): boolean {
  const { namespace, agent, user, session, tool } = target;
  return (
    (namespace === undefined || matchesGlob(namespace, call.tenant)) &&
    (agent === undefined || matchesAgent([agent], call)) &&
    (user === undefined ||
      matchesGlob(user, call.user) ||
      matchesGlob(user, call.claimedUser ?? call.user)) &&
    (session === undefined || matchesGlob(session, call.session)) &&
    (tool === undefined || matchesTool([tool], call.toolNames) || matchingActions([tool], call).length > 0) &&
    coversKeys(target, call.keys)
  );
}

/** Whether the target can match calls of this agent. Its user, session, tool and keys are ignored. */
export function coversAgent(
  target: StopTarget,
  { namespace, agent, alias }: AgentNames & { readonly namespace: string },
): boolean {
  return (
    matchesGlob(target.namespace ?? '*', namespace) &&
    matchesAgent([target.agent ?? '*'], { agent, agentAlias: alias })
  );
}

/** The denial for a stopped call. STOPPED: the call was not sent. INTERRUPTED: it was in flight. */
export function denyStopped(stop: Stop, reason: 'STOPPED' | 'INTERRUPTED'): Denial {
  const { by, untilMs } = stop;
  const who = typeof by === 'string' ? by : `the policy ${by.name}`;
  const until = Number.isFinite(untilMs) ? ` until ${toTimestamp(untilMs)}` : '';
  return {
    class: 'FORBIDDEN',
    reason,
    waitMs: 0,
    violations: [],
    ...(typeof by !== 'string' && { policy: by }),
    detail: `Stopped by ${who}${until}${stop.reason === '' ? '' : `: ${stop.reason}`}`,
  };
}
