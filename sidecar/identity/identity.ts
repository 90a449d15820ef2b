// Determines the agent and user of a call, from the process's settings and from the request.

import { type Call, type CallUser, MAX_ID_LENGTH, UNKNOWN } from '../../core/call/call.ts';
import type { PoolClaim } from './pool-claim.ts';

/** The identity of the process, from its flags or from injection. */
export type Workload = {
  readonly tenant: string;
  readonly agent: string;
  /** An alternative name for `agent`; it does not apply to other agents. See `Call.agentAlias`. */
  readonly agentAlias?: string | undefined;
  /**
   * The agent names that a base URL may contain. If undefined, any name is allowed, up to a maximum count
   * (agent-roster.ts). Each name has its own buckets, so unlimited names would mean unlimited quota.
   */
  readonly agents: ReadonlySet<string> | undefined;
  /**
   * Whether to treat every accepted agent name as listed, as `flyball run` does for its own agent. Listed and unlisted
   * names have separate buckets, so processes that share budgets must use the same setting.
   */
  readonly listsAllAgents?: boolean;
  /** The default user for calls that specify none. If undefined, the user is `unknown`. */
  readonly user: string | undefined;
  readonly pod: string;
  /** Set if the pod started in a warm pool. The names of its claim replace `agent` and `agentAlias`. */
  readonly claim?: PoolClaim;
};

/**
 * Returns the agent named in the base URL, or else the process's agent. The caller must already have rejected names
 * that are not allowed.
 */
export function agentOf(
  workload: Workload,
  named: string | undefined,
): Pick<Call, 'agent' | 'agentAlias' | 'agentListed'> {
  const agent = named ?? workload.agent;
  const isOwn = agent === workload.agent;
  const claimed = workload.claim?.names;
  // The base URLs of a claimed pod still contain the name that it had in the pool.
  if (claimed !== undefined && (isOwn || agent === claimed.agent))
    return { agent: claimed.agent, agentAlias: claimed.alias, agentListed: true };
  return {
    agent,
    agentAlias: isOwn ? workload.agentAlias : undefined,
    agentListed: workload.agents?.has(agent) ?? (isOwn || workload.listsAllAgents === true),
  };
}

/**
 * How a sidecar that verifies users treats the calls without a token.
 * - share: they all count as one user, so that omitting a token yields no new bucket.
 * - deny: they are denied.
 */
export type WithoutToken = 'share' | 'deny';

/** The value of `--user` that denies calls without a token. */
export const NO_USER = 'none';

/**
 * Returns the user of a call. A user in a verified token takes precedence. Next comes a client-supplied name, but only
 * if users are not verified, in which case `withoutToken` is undefined. The fallback is the user that the process was
 * started with, which counts as verified.
 */
export function userOf(
  workload: Workload,
  { verifiedUser, said }: { readonly verifiedUser?: string | undefined; readonly said: string | undefined },
  withoutToken: WithoutToken | undefined,
): CallUser {
  if (verifiedUser !== undefined) return { user: verifiedUser, userVerified: true };
  if (said !== undefined && withoutToken === undefined) return { user: cleanId(said), userVerified: false };
  const own = withoutToken === 'deny' ? undefined : workload.user;
  const fallback = { user: cleanId(own), userVerified: own !== undefined };
  return said === undefined ? fallback : { ...fallback, claimedUser: cleanId(said) };
}

/**
 * Sanitizes an id for use in a key. It removes control characters, truncates the id, and replaces an empty id with
 * `unknown`. Ids that differ only in the removed parts share a bucket, which never loosens a limit.
 */
export function cleanId(id: string | undefined): string {
  if (id === undefined || id === '') return UNKNOWN;
  if (id.length <= MAX_ID_LENGTH && !CONTROL.test(id)) return id;
  const cleaned = id.slice(0, MAX_ID_LENGTH).replaceAll(CONTROLS, '');
  return cleaned === '' ? UNKNOWN : cleaned;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for.
const CONTROL = /[\u0000-\u001f\u007f]/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: as above.
const CONTROLS = /[\u0000-\u001f\u007f]/g;
