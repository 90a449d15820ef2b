// Words the key of a limit for people.

import { parseRunName, toPartName } from '../call/pod-name.ts';
import { shortenIds } from '../call/short-ids.ts';
import type { LimitRow } from './page-api.ts';

/** Formats a key, such as `agent researcher, user lead` or `writer (run 1314)`. Returns '' for an empty key. */
export function describeOwner({ key, runOf }: Pick<LimitRow, 'key' | 'runOf'>): string {
  const parts = Object.entries(key).map(([part, value]) => {
    const run = part === 'pod' ? parseRunName(value) : undefined;
    if (run !== undefined) return runOf === undefined ? `run ${run.pid}` : `${runOf} (run ${run.pid})`;
    return `${toPartName(part, value)} ${part === 'user' ? shortenIds(value) : value}`;
  });
  return parts.join(', ');
}

/** Like `describeOwner`, but for a sentence: `coder`, `user ann` or `all agents`. */
export function describeRecipient(limit: Pick<LimitRow, 'key' | 'runOf'>): string {
  return describeOwner(limit).replace(/^agent /, '') || 'all agents';
}
