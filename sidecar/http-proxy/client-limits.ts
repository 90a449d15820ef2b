// The mode in which Claude Code shows limits by itself: it takes us for a gateway, sends its key as a bearer token, and reads how the
// limit stands from headers that the provider has for subscriptions. `flyball run --client-limits` switches it on.

import { isAdded } from '../../core/adaptive/added-rules.ts';
import type { Standing } from '../../core/view/standing.ts';

/** Percent from which the client shows a notice; the last that is passed counts. */
const THRESHOLDS = [75, 95] as const;

const PREFIX = 'anthropic-ratelimit-';

/** Puts the key back where the upstream wants it. `headers` are alternating names and values. */
export function restoreKey(headers: string[], place: string): void {
  if (place !== 'x-api-key') return;
  const at = headers.findIndex((name, index) => index % 2 === 0 && name.toLowerCase() === 'authorization');
  const token = /^Bearer (.+)$/i.exec(headers[at + 1] ?? '')?.[1];
  if (at < 0 || token === undefined) return;
  const hasKey = headers.some((name, index) => index % 2 === 0 && name.toLowerCase() === place);
  headers.splice(at, 2, ...(hasKey ? [] : [place, token]));
}

/** Says how the tightest limit stands, in place of the limits of the provider's account, which are not the user's. */
export function showLimits(headers: string[], standings: readonly Standing[], wallClockMs: number): void {
  const enforced = standings.filter(({ rule }) => !rule.shadow && !isAdded(rule.limit));
  const [first, ...others] = enforced;
  if (first === undefined) return;
  for (let at = headers.length - 2; at >= 0; at -= 2)
    if (headers[at]?.toLowerCase().startsWith(PREFIX)) headers.splice(at, 2);
  const { usedPercent, resetMs } = others.reduce((a, b) => (b.usedPercent > a.usedPercent ? b : a), first);
  const threshold = THRESHOLDS.findLast((percent) => usedPercent >= percent);
  const unified = `${PREFIX}unified`;
  headers.push(`${unified}-status`, threshold === undefined ? 'allowed' : 'allowed_warning');
  headers.push(`${unified}-overage-utilization`, String(usedPercent / 100));
  if (threshold !== undefined)
    headers.push(`${unified}-overage-surpassed-threshold`, String(threshold / 100));
  if (Number.isFinite(resetMs))
    headers.push(`${unified}-overage-reset`, String(Math.ceil((wallClockMs + resetMs) / 1_000)));
}
