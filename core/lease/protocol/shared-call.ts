// The fields of a call that a sidecar sends to an owner. Invariant: prompts, arguments and paths are never among them.

import type { Call, CallKeys, CustomValues } from '../../call/call.ts';
import { toRecordedValues } from '../../call/custom-parts.ts';
import { countedToolOf } from '../../key/member-rules.ts';
import type { LimitRule } from '../../policy/plan.ts';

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
> & { readonly keys?: CustomValues | undefined };

/**
 * Copies only the fields of `SharedCall`. A custom key part is included only if one of `rules` names it in `per`.
 * Owners do not handle list claims, so `members` is sent instead, and must be the same for all `rules`. So must
 * `countedToolOf`, for those with `per: [tool]`.
 */
export function toSharedCall(call: Call, rules: readonly LimitRule[]): SharedCall {
  const { tenant, agent, agentListed, user, userVerified, session, model, upstream, pod } = call;
  const perTool = rules.find(({ per }) => per.includes('tool'));
  const tool = perTool === undefined ? call.tool : countedToolOf(perTool, call);
  const shared = { tenant, agent, agentListed, user, userVerified, session, tool, model, upstream, pod };
  const keyed = call.keys === undefined ? shared : { ...shared, keys: pickValues(call.keys, rules) };
  return call.podSession === true ? { ...keyed, podSession: true } : keyed;
}

function pickValues(keys: CallKeys, rules: readonly LimitRule[]): CustomValues {
  const parts = rules.flatMap(({ per }) => per);
  return Object.fromEntries(
    Object.entries(toRecordedValues(keys, rules[0]?.members)).filter(([name]) =>
      parts.some((part) => part === name),
    ),
  );
}

/** Fills in the other fields with defaults. Avoids spreading, which is slow: this runs several times per request. */
export function toFullCall(call: SharedCall): Call {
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
  const keyed = call.keys === undefined ? whole : { ...whole, keys: call.keys };
  return call.podSession === true ? { ...keyed, podSession: true } : keyed;
}
