// The key of one call under one limit, and who vouches for it. A caller can make up users, sessions, tools and models as
// it likes, and over gRPC upstreams; the process knows its tenant, listed agents and pod, and a verified user is proven.
// Whatever callers make up must neither fill the room of what is trusted nor stand in for it.

import { type Call, type KeyPart, UNKNOWN } from '../call/call.ts';
import type { LimitRule } from '../policy/plan.ts';

/** Parts whose values callers can make up, a listed agent and a verified user aside. */
const CLAIMED_PARTS: ReadonlySet<KeyPart> = new Set([
  'agent',
  'user',
  'session',
  'tool',
  'model',
  'upstream',
]);

/**
 * - trusted: every value is known to the process, or the key is that of a verified user, who answers for the rest of it.
 * - claimed: some value is only what a caller says.
 */
export const TRUSTS = ['trusted', 'claimed'] as const;
export type Trust = (typeof TRUSTS)[number];

/** Who shares an overflow bucket. */
export type Sharer = {
  /** Undefined where `per` has no agent: then keys of all agents share it. */
  readonly agent: string | undefined;
  /** The verified user whose keys share it; undefined where it is not for one alone. */
  readonly verifiedUser: string | undefined;
};

/** A key among those of its rule with the same trust. */
export type OwnKey = {
  /** The values of `rule.per`. */
  readonly values: readonly string[];
  /** Whose key it is where `per` has the user or the session; a session of a verified user is that user's own. */
  readonly verifiedUser: string | undefined;
  /** On whose account of made-up keys it stands; undefined where nothing in it can be made up. */
  readonly payer: string | undefined;
};

/** The key of a call under a rule. The same values of a verified and of an unverified caller are two keys. */
export type Key = OwnKey & {
  readonly trust: Trust;
  /** Who shares its bucket where it finds no room: a function of the key, so that a key meets the same one always. */
  readonly sharer: Sharer;
};

/** The key of this call under this rule. */
export function keyOf(rule: LimitRule, call: Call): Key {
  const { per } = rule;
  const values = per.map((part) => call[part]);
  const verifiedUser =
    call.userVerified && (per.includes('user') || per.includes('session')) ? call.user : undefined;
  const madeUp = per.some((part) => isMadeUp(part, call));
  const isOnesOwn = madeUp && verifiedUser !== undefined;
  // A verified user gets no more by making up agents.
  const agent = isOnesOwn && !call.agentListed ? undefined : call.agent;
  return {
    trust: madeUp && !isOnesOwn ? 'claimed' : 'trusted',
    values,
    verifiedUser,
    payer: madeUp ? textOf([agent, verifiedUser]) : undefined,
    sharer: {
      agent: per.includes('agent') ? agent : undefined,
      verifiedUser: isOnesOwn ? verifiedUser : undefined,
    },
  };
}

/** The whole key of a bucket of this rule, as `keyOf` made it. */
export function toWholeKey({ per }: LimitRule, trust: Trust, key: OwnKey): Key {
  const isOnesOwn = key.payer !== undefined && key.verifiedUser !== undefined;
  const agent = isOnesOwn ? key.payer.split('\n')[0] || undefined : key.values[per.indexOf('agent')];
  const verifiedUser = isOnesOwn ? key.verifiedUser : undefined;
  return { ...key, trust, sharer: { agent: per.includes('agent') ? agent : undefined, verifiedUser } };
}

/** What a call lacks is one value: UNKNOWN, or for the session the pod. Nobody can make many of it. */
function isMadeUp(part: KeyPart, call: Call): boolean {
  if (!CLAIMED_PARTS.has(part) || call[part] === UNKNOWN) return false;
  if (part === 'agent') return !call.agentListed;
  if (part === 'user') return !call.userVerified;
  return part !== 'session' || call.session !== call.pod;
}

/** Identity of a key among those of its rule with the same trust. */
export function keyText({ verifiedUser, values }: OwnKey): string {
  return textOf([verifiedUser, ...values]);
}

/** Identity of a sharer. */
export function sharerText({ agent, verifiedUser }: Sharer): string {
  return textOf([agent, verifiedUser]);
}

/** No value has a line break, and none is empty. */
function textOf(values: readonly (string | undefined)[]): string {
  return values.join('\n');
}
