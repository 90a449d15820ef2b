// Describes work that an agent does on behalf of its A2A callers. Those callers are also charged for the agent's calls
// (design/adr/0060-a2a.md).

import type { ClaimList } from './claim-list.ts';

/** Hard limit on the length of a delegation chain, regardless of policies. */
export const MAX_DELEGATION_DEPTH = 16;

/**
 * An A2A caller that pays for delegated work: the called agent's calls also count against this caller's limits. The
 * fields are copied from the caller's own call.
 */
export type Payer = {
  readonly agent: string;
  readonly agentAlias?: string | undefined;
  readonly agentListed: boolean;
  readonly user: string;
  readonly userVerified: boolean;
  readonly session: string;
  readonly keys?: Readonly<Record<string, string | ClaimList>> | undefined;
  /** True if the session is the payer's pod. */
  readonly podSession: boolean;
  /**
   * The labels of the policies that select the payer. It is undefined if the payer's own calls go through this process.
   */
  readonly policies?: readonly string[] | undefined;
};

/** A delegation chain. Only the caller's sidecar creates it, and it contains no data from the called agent. */
export type Delegation = {
  /** Ordered from the nearest caller to the furthest. */
  readonly payers: readonly [Payer, ...Payer[]];
  /** The delegation depth: 1 if a main agent called this agent directly. */
  readonly depth: number;
};
