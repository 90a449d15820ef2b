// Who is calling, from what the process was started with and what the request says.

import { type Call, MAX_ID_LENGTH, UNKNOWN } from '../../core/call/call.ts';

/** What the process itself knows: from its flags, or from injection. */
export type Workload = {
  readonly tenant: string;
  readonly agent: string;
  /**
   * The names that may stand in a base URL; undefined = any, in bounded number (agent-roster.ts). Each has buckets of
   * its own, so a command that could make names up could have as many as it likes.
   */
  readonly agents: ReadonlySet<string> | undefined;
  /** The user for calls that name none; undefined = unknown. */
  readonly user: string | undefined;
  readonly pod: string;
};

/** The agent that a base URL names, or the one of the process. Callers must have been refused names that may not stand there. */
export function agentOf(workload: Workload, named: string | undefined): Pick<Call, 'agent' | 'agentListed'> {
  const agent = named ?? workload.agent;
  return { agent, agentListed: workload.agents?.has(agent) ?? agent === workload.agent };
}

/**
 * The user of a call: whom a token proves, else whom the caller names, who is only said; else the one that the process was
 * given and answers for.
 */
export function userOf(
  workload: Workload,
  { verifiedUser, said }: { readonly verifiedUser?: string | undefined; readonly said: string | undefined },
): Pick<Call, 'user' | 'userVerified'> {
  if (verifiedUser !== undefined) return { user: verifiedUser, userVerified: true };
  if (said !== undefined) return { user: cleanId(said), userVerified: false };
  return { user: cleanId(workload.user), userVerified: workload.user !== undefined };
}

/**
 * An id as it may stand in a key: without control characters, bounded, `unknown` when empty. Ids that differ only in
 * what is removed share a bucket, which is never laxer.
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
