// The current activity of one agent, as one sidecar sees it. It is plain data, which sidecars report to the control
// plane.

import type { AskedQuestion } from '../approvals/approval.ts';
import type { CustomValues } from '../call/call.ts';
import type { Reason, Violation } from '../denial/denial.ts';

/** A call that was denied or held. It has no prompt or argument. Timestamps are wall-clock times. */
export type LimitedDecision = {
  readonly id: string;
  readonly atMs: number;
  readonly outcome: 'deny' | 'hold';
  readonly user: string;
  readonly session: string;
  readonly keys?: CustomValues | undefined;
  /** The model, or the tool for calls without a model. */
  readonly subject: string;
  /** The reason of a denial. */
  readonly reason?: Reason | undefined;
  /**
   * For a denied call, the wait reported to the caller, or 0 if waiting does not help. For a held call, how long it
   * waited.
   */
  readonly waitMs: number;
  /** See `policyLabel`; '' if no policy decided. */
  readonly policy: string;
  /** The name of the limit that decided; '' if none did. */
  readonly limit: string;
  /** The details of the violated limit, for a denial. */
  readonly violation?: Violation | undefined;
  /** A one-sentence explanation of the denial, or '' if there is none. */
  readonly detail: string;
  /** See `deniedRouteOf`. */
  readonly route?: string | undefined;
};

/** Who makes an agent's calls: one process, user and session. An absent field is unknown. */
export type AgentCaller = {
  readonly agentAlias?: string | undefined;
  readonly pod?: string | undefined;
  readonly user?: string | undefined;
  readonly isVerified?: boolean | undefined;
  readonly session?: string | undefined;
  readonly keys?: CustomValues | undefined;
  /**
   * A limit or a policy's stop applies if it has one of these scopes. A sidecar lists the labels of its policies. If
   * absent, the policies of the agent's namespace apply.
   */
  readonly scopes?: readonly string[] | undefined;
};

/** Maximum callers of an agent in one process. */
export const MAX_CALLERS = 8;

export type AgentActivity = {
  readonly namespace: string;
  readonly agent: string;
  /** When the agent's last call was allowed; 0 if none was. */
  readonly lastAllowedMs: number;
  /** Calls in progress, and how many of them are held. */
  readonly openCalls: number;
  readonly heldCalls: number;
  /** The ids of the approval requests that its calls are waiting for. Set only in a sidecar's own report. */
  readonly waitsFor?: readonly string[] | undefined;
  /** Set if the agent is known only from saved usage. */
  readonly hasEnded?: boolean | undefined;
  /** The callers of its latest calls. Sidecars of 0.7 report none. */
  readonly callers?: readonly AgentCaller[] | undefined;
  /** Newest first, 50 at most. */
  readonly decisions: readonly LimitedDecision[];
};

/** An agent that has made no call yet. */
export function toIdleAgent(
  namespace: string,
  agent: string,
  callers: readonly AgentCaller[] = [],
): AgentActivity {
  return { namespace, agent, lastAllowedMs: 0, openCalls: 0, heldCalls: 0, callers, decisions: [] };
}

/** Whether the agent has made a call in a process that is still running. */
export function hasCalled({ hasEnded, lastAllowedMs, openCalls, decisions }: AgentActivity): boolean {
  return hasEnded !== true && lastAllowedMs + openCalls + decisions.length > 0;
}

/** Sets `waitsFor` of each agent. `held` lists the requests that calls of this sidecar are waiting for. */
export function withWaits(agents: readonly AgentActivity[], held: readonly AskedQuestion[]): AgentActivity[] {
  const byName = new Map(agents.map((each) => [each.agent, { ...each, waitsFor: [] as string[] }]));
  for (const { namespace, agent, id } of held)
    byName.getOrInsert(agent, { ...toIdleAgent(namespace, agent), waitsFor: [] }).waitsFor.push(id);
  return [...byName.values()];
}
