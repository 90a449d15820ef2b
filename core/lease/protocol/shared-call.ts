// What an owner may know of a call.

import type { Call } from '../../call/call.ts';

/** Who calls and what, as far as keys of buckets are made of it. Never prompts or arguments. */
export type SharedCall = Pick<
  Call,
  | 'tenant'
  | 'agent'
  | 'agentListed'
  | 'user'
  | 'userVerified'
  | 'session'
  | 'tool'
  | 'model'
  | 'upstream'
  | 'pod'
>;

/** Keys are made of it. Arguments and paths stay with the sidecar. */
export function toSharedCall({
  kind,
  toolNames,
  pathTool,
  isFromModel,
  method,
  path,
  inputTokens,
  maxOutputTokens,
  args,
  run,
  subagent,
  ...rest
}: Call): SharedCall {
  return rest;
}

/** What an owner was told of a call, as a call. Field by field: it is made several times for each ask, and spreading is slow. */
export function toWholeCall(call: SharedCall): Call {
  const { tenant, agent, agentListed, user, userVerified, session, tool, model, upstream, pod } = call;
  return {
    kind: 'HTTP',
    tenant,
    agent,
    agentListed,
    user,
    userVerified,
    session,
    tool,
    toolNames: [],
    model,
    upstream,
    pod,
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  };
}
