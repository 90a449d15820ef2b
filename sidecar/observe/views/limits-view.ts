// An agent's view of its own limits: `GET /v1/limits`.

import { type Call, type CallKeys, type KeyPart, UNKNOWN } from '../../../core/call/call.ts';
import { isFixedPart } from '../../../core/call/custom-parts.ts';
import { coversCaller, matchesKeys } from '../../../core/chain/chain-cache.ts';
import { type Key, keyOf } from '../../../core/key/key.ts';
import { OVERFLOW } from '../../../core/key/key-pool.ts';
import { keyValueOf, memberRulesOf } from '../../../core/key/member-rules.ts';
import { ruleFor } from '../../../core/key/overrides.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { matchesAgent } from '../../../core/policy/value/glob.ts';
import type { KeyStatus, LimitStatus } from '../../../core/view/limit-status.ts';
import { isShown, type LimitsSource, type LimitView, toView } from '../../../core/view/limit-view.ts';
import { agentOf, cleanId, userOf, type WithoutToken, type Workload } from '../../identity/identity.ts';

export type LimitsView = {
  readonly agent: string;
  readonly namespace: string;
  /** Whether the user in this view is verified. An unverified user with the same name has different keys. */
  readonly userVerified: boolean;
  readonly revision: number;
  readonly limits: readonly LimitView[];
};

/** The status of a limit for one key. */
export type OwnLimitStatus = { readonly key: readonly string[]; readonly status: LimitStatus };

/** The requesting agent and the keys to show. */
export type ViewQuery = {
  readonly agent: string | undefined;
  /** The user in a verified token; undefined without one. */
  readonly verifiedUser: string | undefined;
  /** The client-supplied user name; undefined if not given. The session is also client-supplied. */
  readonly user: string | undefined;
  readonly session: string | undefined;
  /** See `userOf`. */
  readonly withoutToken?: WithoutToken | undefined;
  /** The custom key values that the agent's calls would have. */
  readonly keys?: CallKeys | undefined;
};

/**
 * `call` carries the requester's identity. `names` are the models, tools and upstreams that the requester has called.
 */
type Requester = { readonly call: Call; readonly names: ReadonlySet<string> };

/** Maximum buckets shown per limit. */
const MAX_KEYS = 100;

const IDENTITY_PARTS: ReadonlySet<KeyPart> = new Set(['tenant', 'agent', 'user', 'session', 'pod']);

/** Whether the key part identifies the requester. A requester sees only keys whose identity parts match its own. */
function isIdentity(part: KeyPart): boolean {
  return IDENTITY_PARTS.has(part) || !isFixedPart(part);
}

/**
 * Returns one agent's limits, with one entry per key. A limit that is still unused is shown as a full bucket. `names`
 * are the models, tools and upstreams that the agent has called. Keys shared with other agents are shown only for these
 * names.
 */
export function toLimitsView(
  source: LimitsSource,
  workload: Workload,
  query: ViewQuery,
  names: ReadonlySet<string>,
): LimitsView {
  const call = toRequesterCall(workload, query);
  return {
    agent: call.agent,
    namespace: call.tenant,
    userVerified: call.userVerified,
    revision: source.revision,
    limits: ownLimitStatuses(source, workload, query, names).map(({ key, status: limitStatus }) =>
      toView(limitStatus.rule, key, limitStatus),
    ),
  };
}

/** The same limits as `toLimitsView`, as raw statuses. */
export function ownLimitStatuses(
  source: LimitsSource,
  workload: Workload,
  query: ViewQuery,
  names: ReadonlySet<string>,
): OwnLimitStatus[] {
  const requester = { call: toRequesterCall(workload, query), names };
  return source.rules
    .filter(isShown)
    .filter(({ match }) => matchesAgent(match.agents, requester.call) && matchesKeys(match, requester.call))
    .filter((rule) => coversCaller(rule, requester.call))
    .flatMap((rule) => memberRulesOf(rule, requester.call))
    .filter(({ keyProblem }) => keyProblem === undefined)
    .flatMap((rule) => limitStatusesOfRule(source, rule, requester));
}

/** A placeholder call that carries only the requester's identity. */
function toRequesterCall(workload: Workload, query: ViewQuery): Call {
  return {
    kind: 'HTTP',
    tenant: workload.tenant,
    ...agentOf(workload, query.agent),
    ...userOf(workload, { verifiedUser: query.verifiedUser, said: query.user }, query.withoutToken),
    session: cleanId(query.session ?? workload.pod),
    tool: UNKNOWN,
    toolNames: [],
    model: UNKNOWN,
    upstream: UNKNOWN,
    pod: workload.pod,
    keys: query.keys,
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  };
}

/**
 * Returns the requester's statuses under one rule. A key without its own bucket is charged to the overflow bucket, if
 * there is one. If the key later gets its own bucket, that bucket starts with at most the overflow bucket's level.
 */
function limitStatusesOfRule(
  source: LimitsSource,
  rule: LimitRule,
  { call, names }: Requester,
): OwnLimitStatus[] {
  const own: OwnLimitStatus[] = [];
  let overflow: LimitStatus | undefined;
  // The key that a call with a client-supplied tool and model would have.
  const requester = { call, names, key: keyOf(rule, { ...call, tool: OVERFLOW, model: OVERFLOW }) };
  const isNarrower = rule.per.some((part) => !isIdentity(part));
  // If every key part identifies the requester, it has only one key. Looking that up avoids scanning up to 100,000
  // others.
  const entries = source.statusesByKey(rule, isNarrower ? undefined : call);
  for (const entry of entries) {
    if (entry.isOverflow) overflow = lowest(overflow, entry, isSharedBy(requester.key, rule, entry));
    else if (own.length < MAX_KEYS && isOwn(rule, entry, requester)) own.push(entry);
  }
  if (own.length > 0 && !(isNarrower && overflow !== undefined)) return own;
  return [...own, toUnused(rule, call, overflow)];
}

/** The status of a key that has no bucket of its own yet. */
function toUnused(rule: LimitRule, call: Call, overflow: LimitStatus | undefined): OwnLimitStatus {
  const key = rule.per.map((part) =>
    overflow !== undefined && !isIdentity(part) ? OVERFLOW : keyValueOf(rule, call, part),
  );
  const own = ruleFor(rule, key);
  const full = { rule: own, remaining: own.shape.capacity, usedPercent: 0, resetMs: 0 };
  return { key, status: overflow ?? full };
}

/**
 * Whether the requester may see this key. A key without an agent part could reveal which models or tools other agents
 * call.
 */
function isOwn(
  rule: LimitRule,
  entry: KeyStatus,
  { call, names, key }: Requester & { readonly key: Key },
): boolean {
  if (entry.verifiedUser !== key.verifiedUser) return false;
  const isShared = !rule.per.includes('agent');
  return rule.per.every((part, i) => {
    const value = entry.key[i] ?? '';
    return isIdentity(part) ? value === keyValueOf(rule, call, part) : !isShared || names.has(value);
  });
}

/**
 * Whether the given key would share this overflow bucket. The trust level must match, as must the agent and verified
 * user if the bucket has them.
 */
function isSharedBy({ trust, sharer }: Key, rule: LimitRule, entry: KeyStatus): boolean {
  const agent = entry.key[rule.per.indexOf('agent')];
  return (
    entry.trust === trust &&
    (agent === undefined || agent === OVERFLOW || agent === sharer.agent) &&
    (entry.verifiedUser === undefined || entry.verifiedUser === sharer.verifiedUser)
  );
}

function lowest(
  a: LimitStatus | undefined,
  { status: limitStatus }: KeyStatus,
  isShared: boolean,
): LimitStatus | undefined {
  return !isShared || (a !== undefined && a.remaining < limitStatus.remaining) ? a : limitStatus;
}
