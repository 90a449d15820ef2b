// Reads a claim from a verified token. Identity providers may issue a claim as a string, number, boolean or list,
// nested at any depth.

import { CLEAN_ID } from '../../core/call/call.ts';
import type { ClaimGap } from '../../core/call/claim-list.ts';
import { isMap, mapOf } from '../../core/common/plain-value.ts';

/** The payload of a verified token. */
export type Claims = Readonly<Record<string, unknown>>;

/**
 * The values of a claim. `members` are sorted and deduplicated. A claim that is missing, null or empty has no members
 * and no `gap`.
 */
export type ClaimValue = { readonly members: readonly string[]; readonly gap: ClaimGap | undefined };

/**
 * Returns the values of a claim, as strings. If the token has a claim named exactly `name`, that claim is used.
 * Otherwise each dot in `name` descends into an object, or into each object in a list.
 */
export function readClaim(claims: Claims, name: string): ClaimValue {
  const found = findClaim(claims, name);
  if (found === undefined) return { members: [], gap: isOmitted(claims, name) ? 'omitted' : undefined };
  const values = [found].flat().filter((value) => value !== null && value !== '');
  const members = values.flatMap((value) => toMember(value) ?? []);
  return {
    members: [...new Set(members)].sort(),
    gap: members.length < values.length ? 'unreadable' : undefined,
  };
}

/** The raw value of the claim; undefined if it is missing. See `readClaim` for `name`. */
export function findClaim(claims: Claims, name: string): unknown {
  // Claim names may contain dots too, as in `kubernetes.io.namespace`. Use the longest prefix that resolves to a value.
  for (let end = name.length; end > 0; end = name.lastIndexOf('.', end - 1)) {
    const head = name.slice(0, end);
    if (!Object.hasOwn(claims, head)) continue;
    const found = end === name.length ? claims[head] : findBelow(claims[head], name.slice(end + 1));
    if (found !== undefined && found !== null) return found;
  }
  return undefined;
}

function findBelow(value: unknown, name: string): unknown {
  if (!Array.isArray(value)) return isMap(value) ? findClaim(value, name) : undefined;
  const found = value.filter(isMap).flatMap((each) => findClaim(each, name) ?? []);
  return found.length === 0 ? undefined : found;
}

/**
 * Converts a value to an id. Returns undefined if it would need truncating, sanitizing or rounding, because it could
 * then collide with another id.
 */
export function toMember(value: unknown): string | undefined {
  if (typeof value === 'string') return CLEAN_ID.test(value) ? value : undefined;
  if (typeof value === 'number')
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? String(value) : undefined;
  return typeof value === 'boolean' ? String(value) : undefined;
}

/**
 * Whether the issuer left the claim's values out of the token. The token then has a reference to the claim (OpenID
 * Connect Core, 5.6.2), or Entra ID's `hasgroups`.
 */
function isOmitted(claims: Claims, name: string): boolean {
  if (name === 'groups' && toMember(claims.hasgroups) === 'true') return true;
  return Object.keys(mapOf(claims._claim_names)).some((each) => name === each || name.startsWith(`${each}.`));
}
