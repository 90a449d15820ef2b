// The key of one call under one limit, and whether that key is verified.
//
// A caller can send any user, session, tool, model or tag, and over gRPC any upstream. The process itself knows its
// tenant, listed agents, pod and labels, and it can verify a user and claims. Client-supplied values must neither
// exhaust the capacity for verified keys nor be mistaken for verified values.

import { type Call, type KeyPart, UNKNOWN } from '../call/call.ts';
import { valueOfPart } from '../call/custom-parts.ts';
import type { LimitRule } from '../policy/plan.ts';
import { keyValueOf } from './member-rules.ts';

/** The fixed parts whose values are client-supplied, except for a listed agent and a verified user. */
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
  /** The agent, or undefined if `per` has none, in which case keys of all agents share the bucket. */
  readonly agent: string | undefined;
  /** Set if the bucket is only for the keys of this verified user. */
  readonly verifiedUser: string | undefined;
};

/** A key within its pool: among the verified, or the unverified, keys of its rule. */
export type OwnKey = {
  /** The values of `rule.per`. */
  readonly values: readonly string[];
  /** The verified user, if `per` has the user or the session. A verified user's sessions belong to that user alone. */
  readonly verifiedUser: string | undefined;
  /** The identity whose key quota this key counts against; undefined if none of its values is client-supplied. */
  readonly payer: string | undefined;
};

/** The key of a call under a rule. A verified and an unverified caller with the same values have different keys. */
export type Key = OwnKey & {
  readonly trust: Trust;
  /** Selects the overflow bucket. It depends only on the key, so a key always gets the same one. */
  readonly sharer: Sharer;
};

/** The key of this call under this rule. If the call may have lists, take the rule from `memberRulesOf` or a chain. */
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

/** Rebuilds the key that `keyOf` returned for a bucket of this rule. */
export function toWholeKey({ per }: LimitRule, trust: Trust, key: OwnKey): Key {
  const isOfVerifiedUser = key.payer !== undefined && key.verifiedUser !== undefined;
  const agent = isOfVerifiedUser ? key.payer.split('\n')[0] || undefined : key.values[per.indexOf('agent')];
  const verifiedUser = isOfVerifiedUser ? key.verifiedUser : undefined;
  return { ...key, trust, sharer: { agent: per.includes('agent') ? agent : undefined, verifiedUser } };
}

/**
 * A missing value is not client-supplied: it is always UNKNOWN, or the pod for a session, so it cannot multiply keys.
 */
function isClientSupplied(part: KeyPart, call: Call): boolean {
  const isChosen = CLIENT_SUPPLIED_PARTS.has(part) || part.startsWith('tag:');
  if (!isChosen || valueOfPart(call, part) === UNKNOWN) return false;
  if (part === 'agent') return !call.agentListed;
  if (part === 'user') return !call.userVerified;
  return part !== 'session' || (call.session !== call.pod && call.podSession !== true);
}

/** A string that identifies a key within its pool. */
export function keyText({ verifiedUser, values }: OwnKey): string {
  return textOf([verifiedUser, ...values]);
}

/** A string that identifies the group of an overflow bucket. */
export function sharerText({ agent, verifiedUser }: Sharer): string {
  return textOf([agent, verifiedUser]);
}

/** Values are never empty and never contain line breaks, so the encoding is unambiguous. */
function textOf(values: readonly (string | undefined)[]): string {
  return values.join('\n');
}
