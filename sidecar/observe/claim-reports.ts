// Logs why a claim that a policy or stop names has no usable value. Token contents are never logged.

import type { Log } from '../../lib/runtime/log.ts';
import type { ClaimListener } from '../identity/key-reader.ts';

const MISSING =
  'a user token lacks a claim, which counts as "unknown"; if it should have the claim, check its name and what the identity provider issues';

const UNREADABLE =
  'a claim of a user token cannot be read, so every rule on it applies; name a string of at most 256 characters, a number, a boolean or a list of these, such as claim:org.id for an object';

const OMITTED =
  'the identity provider left a claim out of a user token, so every rule on it applies and limits per that claim deny the call; in Entra ID, issue only the groups assigned to the application';

/** Returns a listener that logs each problem of each claim once. */
export function reportClaimProblems(log: Pick<Log, 'info' | 'warn'>): ClaimListener {
  const reported = new Set<string>();
  return (part, problem) => {
    const id = `${problem} ${part}`;
    if (reported.has(id)) return;
    reported.add(id);
    // Many providers omit the groups claim for a user who has none.
    if (problem === 'missing') log.info(MISSING, { name: part });
    else log.warn(problem === 'omitted' ? OMITTED : UNREADABLE, { name: part });
  };
}
