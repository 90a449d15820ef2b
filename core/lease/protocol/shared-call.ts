// The fields of a call that a sidecar sends to an owner. Invariant: prompts, arguments and paths are never among them.

import type { Call } from '../../call/call.ts';

/** The fields that bucket keys are made of. */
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
  | 'podSession'
>;

export function toSharedCall({
  kind,
  agentAlias,
  toolNames,
  pathTool,
  isFromModel,
  isWrapper,
  method,
  path,
  inputTokens,
  maxOutputTokens,
  args,
  run,
  subagent,
  delegation,
  payerRules,
  ...rest
}: Call): SharedCall {
  return rest;
}

/** Fills in the other fields with defaults. Avoids spreading, which is slow: this runs several times per request. */
export function toWholeCall(call: SharedCall): Call {
  const { tenant, agent, agentListed, user, userVerified, session, tool, model, upstream, pod } = call;
  const whole: Call = {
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
  return call.podSession === true ? { ...whole, podSession: true } : whole;
}
