// Policy globs: `*` matches any sequence, `?` matches one character, and all other characters are literal. No regex is
// used.

import { UNKNOWN } from '../../call/call.ts';
import type { ClaimList } from '../../call/claim-list.ts';

/**
 * Whether all of `text` matches `glob`, case-sensitively. A character is a UTF-16 code unit.
 *
 * Runs in at most `glob.length * text.length` steps and allocates nothing. On a mismatch it backtracks only to the last
 * `*`, because extending an earlier one cannot produce any additional match. A parsed glob has at most 128 characters,
 * so the time is linear in the text.
 */
export function matchesGlob(glob: string, text: string): boolean {
  let at = 0;
  let position = 0;
  let star = -1;
  let resume = 0;
  while (position < text.length) {
    const wanted = glob[at];
    if (wanted === '*') {
      star = at++;
      resume = position;
    } else if (wanted === '?' || (wanted !== undefined && wanted === text[position])) {
      at++;
      position++;
    } else if (star >= 0) {
      at = star + 1;
      position = ++resume;
    } else {
      return false;
    }
  }
  while (glob[at] === '*') at++;
  return at === glob.length;
}

/** Whether the string matches any of the globs. Undefined globs, as for an absent match field, match everything. */
export function matchesAny(globs: readonly string[] | undefined, text: string): boolean {
  return globs === undefined || globs.some((glob) => matchesGlob(glob, text));
}

/** Like `matchesAny`, but checks both the agent's name and its alias. */
export function matchesAgent(
  globs: readonly string[] | undefined,
  { agent, agentAlias }: { readonly agent: string; readonly agentAlias?: string | undefined },
): boolean {
  return matchesAny(globs, agent) || (agentAlias !== undefined && matchesAny(globs, agentAlias));
}

/** Whether the glob contains `*` or `?`. */
export function hasWildcard(glob: string): boolean {
  return /[*?]/.test(glob);
}

/**
 * Whether a glob matches the value of a key part. A wildcard never matches a missing value. A list matches if any
 * member matches, or if the list may have unknown members.
 */
export function matchesValue(glob: string, value: string | ClaimList): boolean {
  if (typeof value !== 'string')
    return value.gap !== undefined || value.members.some((member) => matchesValue(glob, member));
  return value === UNKNOWN ? glob === UNKNOWN : matchesGlob(glob, value);
}
