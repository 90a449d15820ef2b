// Reads the values of a call's custom key parts. They come from labels, user token claims and tags.

import { type CallKeys, type CustomPart, MAX_ID_LENGTH, UNKNOWN } from '../../core/call/call.ts';
import { type ClaimGap, ClaimList } from '../../core/call/claim-list.ts';
import { findLabel } from '../../core/call/custom-parts.ts';
import { OWN_ISSUER } from '../../core/gateway/own-token.ts';
import { OTHERS } from '../../core/history/hour-sum.ts';
import type { LimitRule, Selectable } from '../../core/policy/plan.ts';
import { matchesValue } from '../../core/policy/value/glob.ts';
import { type Claims, readClaim, toMember } from './claims.ts';
import { cleanId } from './identity.ts';

/** The header prefix for tags: `flyball-tag-NAME` sets `tag:NAME`. */
export const TAG_HEADER = 'flyball-tag-';

type TextsByName = Readonly<Record<string, string>>;

/** The request data from which custom key parts are read. */
export type KeySources = {
  /** The claims of a verified token. */
  readonly claims?: Claims | undefined;
  /** Request headers, by lower-case name. */
  readonly headers?: { get(name: string): string | undefined };
  /** Tags by unprefixed name, for APIs that have no headers. */
  readonly tags?: TextsByName;
};

/**
 * Returns a value for every key part, or UNKNOWN if there is none. Consecutive calls with equal values share one
 * object.
 */
export type KeyReader = (sources: KeySources) => CallKeys;

/** Called if a policy or stop uses a claim that is missing or incomplete in a verified token. */
export type ClaimListener = (part: CustomPart, problem: ClaimGap | 'missing') => void;

export type KeyContext = {
  readonly labels: Selectable | undefined;
  /** The active limits. If a claim is a list, a member is recorded only if one of these limits selects it. */
  readonly rules: readonly LimitRule[];
  readonly onClaimProblem: ClaimListener;
  /** Whether to read the id of each token from `flyball token`, even if nothing uses that claim. */
  readonly recordsTokenIds?: boolean | undefined;
};

type PartReader = (sources: KeySources) => string | ClaimList;

/** The key part under which the decision log and the usage history have a token's id. */
export const TOKEN_ID_PART = 'claim:jti';

/** The tokens of other issuers are renewed within hours, so their ids would flood the usage history. */
const readOwnTokenId: PartReader = ({ claims }) =>
  (claims?.iss === OWN_ISSUER ? toMember(claims.jti) : undefined) ?? UNKNOWN;

/** Creates a reader for these key parts. Returns undefined if there are none. */
export function createKeyReader(parts: readonly CustomPart[], context: KeyContext): KeyReader | undefined {
  const all = new Set<CustomPart>(context.recordsTokenIds ? [...parts, TOKEN_ID_PART] : parts);
  if (all.size === 0) return undefined;
  const readers = [...all]
    .sort()
    .map((part) => ({ part, read: parts.includes(part) ? readerOf(part, context) : readOwnTokenId }));
  let last: CallKeys = {};
  return (sources) => {
    for (const { part, read } of readers) {
      const value = read(sources);
      if (value !== last[part]) last = { ...last, [part]: value };
    }
    return last;
  };
}

function readerOf(part: CustomPart, context: KeyContext): PartReader {
  const name = part.slice(part.indexOf(':') + 1);
  if (part.startsWith('claim:')) return claimReaderOf(part, name, context);
  const header = TAG_HEADER + name;
  if (part.startsWith('tag:'))
    return ({ headers, tags }) => cleanId(headers?.get(header) ?? textIn(tags, name));
  const { labels } = context;
  const label = cleanId(labels && findLabel(labels, part));
  return () => label;
}

function claimReaderOf(part: CustomPart, name: string, { rules, onClaimProblem }: KeyContext): PartReader {
  const globs = rules.flatMap(({ per, match }) => match.keys?.[part] ?? (per.includes(part) ? ['*'] : []));
  const read = (claims: Claims): string | ClaimList => {
    const { members, gap } = readClaim(claims, name);
    if (gap !== undefined || members.length === 0) onClaimProblem(part, gap ?? 'missing');
    if (gap === undefined && members.length < 2) return members[0] ?? UNKNOWN;
    return new ClaimList(members, gap, toRecorded(members, globs));
  };
  // Cache by object identity, because a cached token yields the same claims object for every call.
  const known = new WeakMap<Claims, string | ClaimList>();
  return ({ claims }) => (claims === undefined ? UNKNOWN : known.getOrInsertComputed(claims, read));
}

/**
 * Returns a comma-separated list of the members that match any of the globs. Returns OTHERS if none match, or if the
 * result is too long for an id.
 */
function toRecorded(members: readonly string[], globs: readonly string[]): string {
  if (members.length === 0) return UNKNOWN;
  const selected = members.filter((member) => globs.some((glob) => matchesValue(glob, member))).join();
  return selected === '' || selected.length > MAX_ID_LENGTH ? OTHERS : selected;
}

function textIn(texts: TextsByName | undefined, name: string): string | undefined {
  return texts !== undefined && Object.hasOwn(texts, name) ? texts[name] : undefined;
}
