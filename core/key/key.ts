// The key of one call under one limit, and whether that key is verified.
//
// A caller can send any user, session, tool, model or tag, and over gRPC any upstream. The process itself knows its
// tenant, listed agents, pod and labels, and it can verify a user and claims. Client-supplied values must neither
// exhaust the capacity for verified keys nor be mistaken for verified values.

import { type Call, type KeyPart, UNKNOWN } from '../call/call.ts';
import { valueOfPart } from '../call/custom-parts.ts';
import type { LimitRule } from '../policy/plan.ts';
import { keyValueOf } from './member-rules.ts';

/** The built-in key parts that clients supply. A listed agent and a verified user are exceptions. */
const CLIENT_SUPPLIED_PARTS: ReadonlySet<KeyPart> = new Set([
  'agent',
  'user',
  'session',
  'tool',
  'model',
  'upstream',
]);

/**
 * Whether a key is verified. These values appear in metrics and stored data.
 *
 * - trusted (verified): the process knows every value, or the key belongs to a verified user.
 * - claimed (unverified): some value is client-supplied.
 */
export const TRUSTS = ['trusted', 'claimed'] as const;
export type Trust = (typeof TRUSTS)[number];

/** The group of keys that share an overflow bucket. */
export type Sharer = {
  /**
   * The agent. It is undefined if `per` does not include the agent, in which case all agents' keys share the bucket.
   */
  readonly agent: string | undefined;
  /** Set if the bucket is only for the keys of this verified user. */
  readonly verifiedUser: string | undefined;
};

/** Identifies a key within its pool. Each rule has one pool for verified keys and one for unverified keys. */
export type OwnKey = {
  /** The values of `rule.per`. */
  readonly values: readonly string[];
  /**
   * The verified user. Set only if `per` includes the user or the session. A verified user's sessions belong to that
   * user alone.
   */
  readonly verifiedUser: string | undefined;
  /**
   * The identity whose key quota is charged for this key. It is undefined if none of the key's values is
   * client-supplied.
   */
  readonly payer: string | undefined;
};

/** The key of a call under a rule. A verified and an unverified caller with the same values have different keys. */
export type Key = OwnKey & {
  readonly trust: Trust;
  /** Selects the overflow bucket. It depends only on the key, so a key always gets the same one. */
  readonly sharer: Sharer;
};

/**
 * Returns the call's key under this rule. If the call may have list claims, the rule must come from `memberRulesOf` or
 * from a chain.
 */
export function keyOf(rule: LimitRule, call: Call): Key {
  const { per } = rule;
  const values = per.map((part) => keyValueOf(rule, call, part));
  const verifiedUser =
    call.userVerified && (per.includes('user') || per.includes('session')) ? call.user : undefined;
  const hasClientValue = per.some((part) => isClientSupplied(part, call));
  const isOfVerifiedUser = hasClientValue && verifiedUser !== undefined;
  // Ignore unlisted agent names for a verified user, so that inventing names yields no extra buckets.
  const agent = isOfVerifiedUser && !call.agentListed ? undefined : call.agent;
  return {
    trust: hasClientValue && !isOfVerifiedUser ? 'claimed' : 'trusted',
    values,
    verifiedUser,
    payer: hasClientValue ? textOf([agent, verifiedUser]) : undefined,
    sharer: {
      agent: per.includes('agent') ? agent : undefined,
      verifiedUser: isOfVerifiedUser ? verifiedUser : undefined,
    },
  };
}

/** Converts values of `per` that a person, a store or another version gives to those that `keyOf` returns. */
export function toCanonicalValues(per: readonly string[], values: readonly string[]): readonly string[] {
  return values.map((value, at) => (per[at] === 'tool' ? value.toLowerCase() : value));
}

/** Rebuilds the key that `keyOf` returned for a bucket of this rule. */
export function toWholeKey({ per }: LimitRule, trust: Trust, key: OwnKey): Key {
  const values = toCanonicalValues(per, key.values);
  const isOfVerifiedUser = key.payer !== undefined && key.verifiedUser !== undefined;
  const agent = isOfVerifiedUser ? key.payer.split('\n')[0] || undefined : key.values[per.indexOf('agent')];
  const verifiedUser = isOfVerifiedUser ? key.verifiedUser : undefined;
  return {
    ...key,
    values,
    trust,
    sharer: { agent: per.includes('agent') ? agent : undefined, verifiedUser },
  };
}

/** Whether a client can choose the value of this part. If no part of `per` is such a part, every key is verified. */
export function mayBeClientSupplied(part: KeyPart): boolean {
  return CLIENT_SUPPLIED_PARTS.has(part) || part.startsWith('tag:');
}

/**
 * A missing value does not count as client-supplied, because it cannot be used to create extra keys. It always becomes
 * UNKNOWN or, for a session, the pod name.
 */
function isClientSupplied(part: KeyPart, call: Call): boolean {
  if (!mayBeClientSupplied(part) || valueOfPart(call, part) === UNKNOWN) return false;
  if (part === 'agent') return !call.agentListed;
  if (part === 'user') return !call.userVerified;
  return part !== 'session' || (call.session !== call.pod && call.podSession !== true);
}

/** A string that identifies a key within its pool. */
export function keyText({ verifiedUser, values }: OwnKey): string {
  return textOf([verifiedUser, ...values]);
}

/** Returns a string that identifies the group of keys sharing an overflow bucket. */
export function sharerText({ agent, verifiedUser }: Sharer): string {
  return textOf([agent, verifiedUser]);
}

/** Values are never empty and never contain line breaks, so the encoding is unambiguous. */
function textOf(values: readonly (string | undefined)[]): string {
  return values.join('\n');
}
