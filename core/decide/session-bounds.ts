// `spec.sessions`: how deep the subagents of a session may be, and how long it may call.

import type { Call } from '../call/call.ts';
import { type Denial, type PolicyName, policyLabel, type Reason } from '../denial/denial.ts';
import type { SessionRule } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import { RecentTable } from '../runaway/recent-table.ts';

/** Sessions whose beginning is remembered at least: those that called last, denied or not. */
export const REMEMBERED_SESSIONS = 10_000;

/** The bounds on the sessions of one process. Times are by the wall clock, which goes on while a laptop sleeps. */
export class SessionBounds {
  readonly #beganAtMs = new RecentTable<number, string>(REMEMBERED_SESSIONS);
  #rules: readonly SessionRule[] = [];

  /** Some policy bounds sessions. */
  get isOn(): boolean {
    return this.#rules.length > 0;
  }

  /** Sessions keep their age. */
  apply(rules: readonly SessionRule[]): void {
    this.#rules = rules;
  }

  /** A call has come. The first one begins its session, whatever is decided. */
  begin(call: Call, wallMs: number): void {
    const key = keyOf(call);
    if (this.#beganAtMs.get(key) === undefined) this.#beganAtMs.set(key, wallMs);
  }

  /** Why a rule of this mode denies the call; undefined where none does. A tool call in an answer belongs to a call that runs. */
  denialOf(call: Call, mode: Mode, wallMs: number): Denial | undefined {
    if (call.isFromModel === true) return undefined;
    const depth = call.subagent?.depth ?? 0;
    const ageMs = wallMs - (this.#beganAtMs.get(keyOf(call)) ?? wallMs);
    for (const { policy, mode: own, maxSubagentDepth = depth, maxAgeMs } of this.#rules) {
      if (own !== mode) continue;
      if (depth > maxSubagentDepth) {
        const numbers = `subagents to a depth of ${maxSubagentDepth}, and this one is at depth ${depth}`;
        return refuse('SUBAGENT_TOO_DEEP', policy, numbers);
      }
      if (maxAgeMs !== undefined && ageMs >= maxAgeMs) {
        const numbers = `a session ${maxAgeMs / 1_000} s, and this one began ${Math.floor(ageMs / 1_000)} s ago`;
        return refuse('SESSION_TOO_OLD', policy, numbers);
      }
    }
    return undefined;
  }
}

/** Nobody makes the session of another agent, or of a verified user, older by naming it first. */
function keyOf({ agent, user, userVerified, session }: Call): string {
  return `${agent}\n${userVerified ? user : ''}\n${session}`;
}

function refuse(reason: Reason, policy: PolicyName, numbers: string): Denial {
  const detail = `The policy ${policyLabel(policy)} allows ${numbers}.`;
  return { class: 'FORBIDDEN', reason, waitMs: 0, violations: [], policy, detail };
}
