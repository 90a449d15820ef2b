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
  /** Sidecars of 0.7.0 and earlier report neither the pod nor the upstream. */
  readonly pod?: string | undefined;
  readonly upstream?: string | undefined;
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
  /** Newest first, 50 at most. */
  readonly decisions: readonly LimitedDecision[];
};

/** Sets `waitsFor` of each agent. `held` lists the requests that calls of this sidecar are waiting for. */
export function withWaits(agents: readonly AgentActivity[], held: readonly AskedQuestion[]): AgentActivity[] {
  const byName = new Map(agents.map((each) => [each.agent, { ...each, waitsFor: [] as string[] }]));
  const idle = { lastAllowedMs: 0, openCalls: 0, heldCalls: 0, decisions: [] };
  for (const { namespace, agent, id } of held)
    byName.getOrInsert(agent, { namespace, agent, ...idle, waitsFor: [] }).waitsFor.push(id);
  return [...byName.values()];
}
