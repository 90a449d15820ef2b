// Which limits of which call are meant, on the wire.

import type { SharedCall } from '../core/lease/protocol/shared-call.ts';
import type { Ask as AskMessage } from '../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { readId, readList } from './field.ts';

/** The most limits of one shard that one call may ask for. */
const MAX_RULES = 64;
/** Characters of the longest id of a rule: names of Kubernetes and a few words. */
const MAX_RULE_ID = 640;

/** Ids of rules, of one shard. Throws a Problem (INVALID, TOO_LARGE). */
export function readRules(field: string, ids: readonly string[]): readonly string[] {
  const rules = readList(field, ids, MAX_RULES);
  if (rules.length > 0 && rules.every((rule) => rule.length <= MAX_RULE_ID)) return rules;
  throw new Problem('INVALID', `${field} is empty, or has ids of more than ${MAX_RULE_ID} characters`);
}

/** What keys of buckets are made of. Throws a Problem (INVALID). */
export function readCall(field: string, message: AskMessage): SharedCall {
  return {
    tenant: readId(`${field}.tenant`, message.tenant),
    agent: readId(`${field}.agent`, message.agent),
    agentListed: message.agentListed,
    user: readId(`${field}.user`, message.user),
    userVerified: message.userVerified,
    session: readId(`${field}.session`, message.session),
    tool: readId(`${field}.tool`, message.tool),
    model: readId(`${field}.model`, message.model),
    upstream: readId(`${field}.upstream`, message.upstream),
    pod: readId(`${field}.pod`, message.pod),
  };
}
