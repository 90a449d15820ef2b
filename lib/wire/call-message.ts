// Encodes and validates the rule ids and call fields in a sidecar's messages.

import { MAX_CUSTOM_PARTS, parseCustomValues } from '../../core/call/custom-parts.ts';
import type { SharedCall } from '../../core/lease/protocol/shared-call.ts';
import type { Ask as AskMessage } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { readId, readList } from './field.ts';

/** The maximum number of limits that one call may reserve in a single shard. */
const MAX_RULES = 64;
/** Maximum length of a rule id, which consists of Kubernetes names, key parts and a few words. */
const MAX_RULE_ID = 1_024;

/**
 * Validates the rule ids of one shard.
 *
 * @throws Problem (INVALID, TOO_LARGE) if validation fails.
 */
export function readRules(field: string, ids: readonly string[]): readonly string[] {
  const rules = readList(field, ids, MAX_RULES);
  if (rules.length > 0 && rules.every((rule) => rule.length <= MAX_RULE_ID)) return rules;
  throw new Problem('INVALID', `${field} is empty, or has an id longer than ${MAX_RULE_ID} characters`);
}

/** The fields of an `Ask` that identify buckets. */
export function toBucketFields(call: SharedCall, rules: readonly string[]) {
  return { ...call, keys: call.keys ?? {}, rules: [...rules] };
}

/**
 * Validates the fields that bucket keys are made of.
 *
 * @throws Problem (INVALID, TOO_LARGE) if validation fails.
 */
export function readCall(field: string, message: AskMessage): SharedCall {
  const values = readList(
    `${field}.keys`,
    Object.values(message.keys),
    MAX_CUSTOM_PARTS * message.rules.length,
  );
  for (const value of values) readId(`${field}.keys`, value);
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
    ...(message.podSession && { podSession: true }),
    ...(values.length > 0 && { keys: parseCustomValues(message.keys) }),
  };
}
