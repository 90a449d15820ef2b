// Logs why a token claim has no usable value, if a policy or stop uses that claim. Token contents are never logged.

import type { Log } from '../../lib/runtime/log.ts';
import type { ClaimListener } from '../identity/key-reader.ts';

const MISSING =
  'a user token is missing a claim, which is treated as "unknown"; if the claim is expected, check its name and the identity provider configuration';

const UNREADABLE =
  'a claim in a user token is unreadable, so all rules on that claim apply; use a claim that is a string of at most 256 characters, a number, a boolean or a list of these, such as claim:org.id for a field of an object';

const OMITTED =
  'the identity provider omitted a claim from a user token, so all rules on that claim apply and limits per that claim deny the call; in Entra ID, issue only the groups assigned to the application';

/** Returns a listener that logs each kind of problem once per claim. */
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
