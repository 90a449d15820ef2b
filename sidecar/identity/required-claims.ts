// The claims that a user token must have, such as the organization for a multi-tenant issuer.

import { matchesAny } from '../../core/policy/value/glob.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';
import { type Claims, readClaim } from './claims.ts';

/** Glob patterns by claim name. At least one pattern must match one of the claim's values. */
export type RequiredClaims = ReadonlyMap<string, readonly string[]>;

const EXAMPLE = 'hd=example.com';

/** Parses comma-separated `CLAIM=GLOB` pairs. A claim that is given twice may have either value. */
export function requiredClaims(): SettingParser<RequiredClaims> {
  return {
    form: 'CLAIM=GLOB',
    hint: `one or more, separated by commas or given by repeating the flag, such as ${EXAMPLE}`,
    secret: false,
    parse: (text) => {
      const required = new Map<string, string[]>();
      for (const pair of text.split(',')) {
        const [, name, glob] = /^\s*([^=\s]+)\s*=\s*(\S.*?)\s*$/.exec(pair) ?? [];
        if (name === undefined || glob === undefined)
          return {
            kind: 'invalid',
            problem: `is not of the form CLAIM=GLOB; write for example ${EXAMPLE}, and repeat the claim for a second value`,
          };
        if (name.startsWith('claim:'))
          return {
            kind: 'invalid',
            problem: `has the prefix "claim:"; write only the name, as in ${EXAMPLE}`,
          };
        required.getOrInsert(name, []).push(glob);
      }
      return { kind: 'valid', value: required };
    },
  };
}

/**
 * Returns why these claims do not meet the requirements, as a clause to follow "The user token", or undefined if they
 * do. The text never includes claim values, expected or actual. An unreadable or omitted value meets no requirement.
 */
export function findUnmetClaim(claims: Claims, required: RequiredClaims | undefined): string | undefined {
  for (const [name, globs] of required ?? []) {
    const { members, gap } = readClaim(claims, name);
    if (members.some((member) => matchesAny(globs, member))) continue;
    if (gap === 'omitted') return `lacks the required claim ${name}, which the identity provider left out.`;
    if (gap === 'unreadable') return `has a required claim ${name} that cannot be read.`;
    return members.length === 0
      ? `has no claim ${name}.`
      : `does not have a required value in its claim ${name}.`;
  }
  return undefined;
}
