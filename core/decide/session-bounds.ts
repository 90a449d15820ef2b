// Enforces `spec.sessions`: the maximum depth of subagents and the maximum age of a session.

import type { Call } from '../call/call.ts';
import { toDuration } from '../common/duration.ts';
import { type Denial, type PolicyName, policyLabel, policyName, type Reason } from '../denial/denial.ts';
import type { SessionRule } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import { isInScope } from '../policy/tenant-scope.ts';
import { RecentTable } from '../runaways/recent-table.ts';

/** Start times are kept for at least this many of the most recently active sessions, including denied ones. */
export const REMEMBERED_SESSIONS = 10_000;

/**
 * Tracks the age of each session in this process. It uses the wall clock, which keeps running while a laptop sleeps.
 */
export class SessionBounds {
  readonly #beganAtMs = new RecentTable<number, string>(REMEMBERED_SESSIONS);

  /** Call this for every call. The first call starts its session, regardless of the decision. */
  begin(call: Call, wallMs: number): void {
    const key = keyOf(call);
    if (this.#beganAtMs.get(key) === undefined) this.#beganAtMs.set(key, wallMs);
  }

  /**
   * Returns a denial if the call violates a session rule in the given mode. Tool calls in a model's response are
   * exempt, because their model call was already allowed.
   */
  denialOf(call: Call, rules: readonly SessionRule[], mode: Mode, wallMs: number): Denial | undefined {
    if (call.isFromModel === true) return undefined;
    const depth = (call.subagent?.depth ?? 0) + (call.delegation?.depth ?? 0);
    const ageMs = wallMs - (this.#beganAtMs.get(keyOf(call)) ?? wallMs);
    for (const rule of rules) {
      const denial =
        rule.mode === mode && isInScope(rule, call.tenant) ? denialBy(rule, depth, ageMs) : undefined;
      if (denial !== undefined) return denial;
    }
    return undefined;
  }
}

function denialBy(
  { policy, maxSubagentDepth, maxAgeMs }: SessionRule,
  depth: number,
  ageMs: number,
): Denial | undefined {
  if (maxSubagentDepth !== undefined && depth > maxSubagentDepth) {
    const numbers = `subagents to a depth of ${maxSubagentDepth}, and this one is at depth ${depth}`;
    return denySession('SUBAGENT_TOO_DEEP', policy, numbers);
  }
  if (maxAgeMs === undefined || ageMs < maxAgeMs) return undefined;
  const numbers = `a session to last ${toDuration(maxAgeMs)}, and this one began ${toDuration(ageMs)} ago`;
  return denySession('SESSION_TOO_OLD', policy, numbers);
}

/**
 * The key includes the agent and verified user, so that a caller cannot start another caller's session clock by using
 * its id first. Namespace and pod vary only in a simulation, which replays calls from many processes.
 */
function keyOf({ tenant, pod, agent, user, userVerified, session }: Call): string {
  return `${tenant}\n${pod}\n${agent}\n${userVerified ? user : ''}\n${session}`;
}

function denySession(reason: Reason, policy: PolicyName, numbers: string): Denial {
  const detail = `The policy ${policyName(policyLabel(policy))} allows ${numbers}.`;
  return { class: 'FORBIDDEN', reason, waitMs: 0, violations: [], policy, detail };
}
