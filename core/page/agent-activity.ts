// What one agent does at the moment, as one sidecar sees it. Plain data: sidecars report it to the control plane.

import type { Reason, Violation } from '../denial/denial.ts';

/** A call that was denied or held. It has no prompt, argument or path. Times are by the wall clock. */
export type LimitedDecision = {
  readonly id: string;
  readonly atMs: number;
  readonly outcome: 'deny' | 'hold';
  readonly user: string;
  readonly session: string;
  /** The model; for calls without one the tool. */
  readonly subject: string;
  /** Of a denial. */
  readonly reason?: Reason | undefined;
  /** The wait that a denied call was told, 0 where waiting does not help; the time for which a held one waited. */
  readonly waitMs: number;
  /** See `policyLabel`; '' where no policy decided. */
  readonly policy: string;
  /** The name of its limit that decided; '' where none did. */
  readonly limit: string;
  /** The numbers of that limit, for a denial. */
  readonly violation?: Violation | undefined;
  /** One plain sentence of the denial; '' where it has none. */
  readonly detail: string;
};

export type AgentActivity = {
  readonly namespace: string;
  readonly agent: string;
  /** When its last call was allowed; 0 where none was. */
  readonly lastAllowedMs: number;
  /** In progress, and those of them that are held. */
  readonly openCalls: number;
  readonly heldCalls: number;
  /** The newest first, 50 at most. */
  readonly decisions: readonly LimitedDecision[];
};
