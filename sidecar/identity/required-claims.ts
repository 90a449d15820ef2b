// The claims that a user token must have, such as the organization for a multi-tenant issuer.

import { matchesAny } from '../../core/policy/value/glob.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';
import { type Claims, readClaim } from './claims.ts';

/** Glob patterns by claim name. At least one pattern must match one of the claim's values. */
export type RequiredClaims = ReadonlyMap<string, readonly string[]>;

const EXAMPLE = 'hd=example.com';

/** One pair. Quotes are special only around a glob with a comma; elsewhere they match themselves. */
const PAIR = /(?<=^|,)(?:([^=,]*=)\s*"([^",]*,[^"]*)"\s*(?=,|$)|[^,]*)/g;

/** The usual attribute types in a distinguished name (RFC 4514, section 3). */
const NAME_ATTRIBUTE = /^(?:cn|ou|o|dc|c|l|st|uid)$/i;

/** The claims that usually hold a distinguished name. */
const NAME_CLAIM = /^(?:dn|distinguishedName|memberOf)$/i;

/**
 * Parses comma-separated `CLAIM=GLOB` pairs. A glob with commas is written in double quotes. A claim that is given twice
 * may have either value.
 */
export function requiredClaims(): SettingParser<RequiredClaims> {
  return {
    form: 'CLAIM=GLOB',
    hint: `one or more, separated by commas or given by repeating the flag, such as ${EXAMPLE}`,
    secret: false,
    parse: (text) => {
      const required = new Map<string, string[]>();
      for (const pair of splitPairs(text)) {
        const [, name, glob] = /^\s*([^=\s]+)\s*=\s*(\S.*?)\s*$/.exec(pair) ?? [];
        if (name === undefined || glob === undefined)
          return {
            kind: 'invalid',
            problem: `must have the form CLAIM=GLOB, such as ${EXAMPLE}; repeat the claim to allow a second value, and put a GLOB with commas in double quotes`,
          };
        if (name.startsWith('claim:'))
          return {
            kind: 'invalid',
            problem: `must not have the prefix "claim:"; use only the claim name, as in ${EXAMPLE}`,
          };
        required.getOrInsert(name, []).push(glob);
      }
      return { kind: 'valid', value: required };
    },
  };
}

function splitPairs(text: string): string[] {
  return Array.from(text.matchAll(PAIR), ([pair, start, quoted]) =>
    quoted === undefined ? pair : start + quoted,
  );
}

/** Whether a value such as `cn=agents,ou=groups` was probably written without quotes, and split into several claims. */
export function hasSplitName(required: RequiredClaims): boolean {
  const attributes = [...required.keys()].filter((name) => NAME_ATTRIBUTE.test(name));
  if (attributes.length !== 1) return attributes.length > 1;
  // A single attribute, such as `ou=sales`, may be a claim of its own.
  const startsName = (name: string, glob: string): boolean =>
    !glob.includes(',') &&
    !NAME_ATTRIBUTE.test(name) &&
    (glob === '*' || NAME_CLAIM.test(name) || NAME_ATTRIBUTE.test(/^\*?(\w+)=/.exec(glob)?.[1] ?? ''));
  return [...required].some(([name, globs]) => globs.some((glob) => startsName(name, glob)));
}

/**
 * Returns why these claims do not meet the requirements, or undefined if they do. The result completes a sentence that
 * starts with "The user token". It never includes claim values, expected or actual. A value that is unreadable or
 * omitted fails every requirement.
 */
export function findUnmetClaim(claims: Claims, required: RequiredClaims | undefined): string | undefined {
  for (const [name, globs] of required ?? []) {
    const { members, gap } = readClaim(claims, name);
    if (members.some((member) => matchesAny(globs, member))) continue;
    if (gap === 'omitted')
      return `is missing the required claim ${name}, which the identity provider omitted.`;
    if (gap === 'unreadable') return `has an unreadable value in the required claim ${name}.`;
    return members.length === 0
      ? `is missing the claim ${name}.`
      : `does not have an allowed value in the claim ${name}.`;
  }
  return undefined;
}
