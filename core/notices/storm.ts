// Replaces many notices of one group with a single summary. The summary is sent again each time the count reaches the
// next power of ten.

import { HOUR_MS } from '../common/time-units.ts';
import { withCommas } from '../common/with-commas.ts';
import type { Notice } from './notice.ts';

/** Up to this many notices of a group are sent one by one. */
export const MAX_SINGLE = 10;

const NAMED = 3;

/** The order of magnitude of a count: equal for 11 to 99, for 100 to 999, and so on. */
export function stepOf(count: number): number {
  return String(count).length;
}

/** The index of the current hour, used to announce an ongoing condition once per hour. */
export function hourOf(wallMs: number): number {
  return Math.floor(wallMs / HOUR_MS);
}

/** Formats a truncated list, such as `a; b; c and 9,997 more`. */
export function toExamples(names: readonly string[], count: number): string {
  const named = names.slice(0, NAMED);
  return `${named.join('; ')} and ${withCommas(String(count - named.length))} more`;
}

/**
 * If a namespace has many notices, replaces them with one summary. All notices must be of the same kind. `words` is the
 * text that follows the count in the summary. `toWayOut` returns its remedy, which has a command for that namespace.
 */
export function summarizeByNamespace(
  notices: readonly Notice[],
  { words, toWayOut }: { readonly words: string; toWayOut(namespace: string | undefined): string },
  wallMs: number,
): Notice[] {
  const byNamespace = Map.groupBy(notices, ({ labels }) => labels.namespace);
  return [...byNamespace].flatMap(([namespace, all]): Notice[] => {
    const [first] = all;
    if (first === undefined) return [];
    const { kind } = first;
    const group = `${kind} ${namespace}`;
    if (all.length <= MAX_SINGLE) return all.map((notice) => ({ ...notice, group }));
    const where = namespace === undefined ? '' : ` in ${namespace}`;
    return [
      {
        kind,
        group,
        isSummary: true,
        wayOut: toWayOut(namespace),
        labels: namespace === undefined ? {} : { namespace },
        occasion: `${hourOf(wallMs)} ${stepOf(all.length)}`,
        cause: `${withCommas(String(all.length))} ${words}${where}. For example: ${first.cause}`,
        untilMs: Math.max(...all.map(({ untilMs }) => untilMs)),
      },
    ];
  });
}
