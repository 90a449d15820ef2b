// Measures call outcomes independently of sidecars and owners.

import type { LimitRule } from '../../../core/policy/plan.ts';
import type { DecidedCall } from './shared-world.ts';

type Calls = readonly DecidedCall[];

export function allowedOf(calls: Calls): Calls {
  return calls.filter(({ reason }) => reason === '');
}

export function unitsOf(calls: Calls): number {
  return calls.reduce((sum, { used }) => sum + used, 0);
}

/**
 * The time between two calls. No limit can be more exact than the clock that times it, so a sidecar that refills on its
 * own is measured by its own clock, if that is faster.
 */
function elapsedMs(earlier: DecidedCall | undefined, { atMs, ownClock }: DecidedCall): number {
  const trueMs = atMs - (earlier?.atMs ?? 0);
  if (ownClock === undefined || earlier?.ownClock?.instance !== ownClock.instance) return trueMs;
  return Math.max(trueMs, ownClock.nowMs - earlier.ownClock.nowMs);
}

/** Replays the calls that `takes` selects against one bucket per user. `left` is the resulting level. */
function replay(
  { shape }: LimitRule,
  calls: Calls,
  takes: (call: DecidedCall, left: number) => boolean,
): void {
  const buckets = new Map<string, { readonly level: number; readonly last?: DecidedCall }>();
  for (const call of calls) {
    const { level, last } = buckets.get(call.user) ?? { level: shape.capacity };
    const left =
      Math.min(shape.capacity, level + (shape.limit * elapsedMs(last, call)) / shape.windowMs) - call.used;
    if (takes(call, left)) buckets.set(call.user, { level: left, last: call });
  }
}

/** Units beyond the limit at the worst moment, in the worst bucket. */
export function excessOf(rule: LimitRule, calls: Calls): number {
  let excess = 0;
  replay(rule, allowedOf(calls), (_, left) => {
    if (left < -1e-6) excess = Math.max(excess, -left);
    return true;
  });
  return excess;
}

/** The units that a single ideal bucket, seeing every call immediately, would have allowed since `fromMs`. */
export function idealOf(rule: LimitRule, calls: Calls, fromMs: number): number {
  let units = 0;
  const arrivals = calls
    .map((call) => ({ ...call, atMs: call.cameMs, ownClock: undefined }))
    .sort((a, b) => a.atMs - b.atMs);
  replay(rule, arrivals, ({ atMs, used }, left) => {
    if (left >= 0 && atMs >= fromMs) units += used;
    return left >= 0;
  });
  return units;
}

/** Half the total deviation from max-min fair shares, as a fraction of the allowed units. */
export function unfairnessOf(calls: Calls): number {
  const sidecars = [...new Set(calls.map(({ sidecar }) => sidecar))]
    .map((at) => calls.filter(({ sidecar }) => sidecar === at))
    .map((own) => ({ wanted: unitsOf(own), had: unitsOf(allowedOf(own)) }))
    .sort((a, b) => a.wanted - b.wanted);
  const all = unitsOf(allowedOf(calls));
  let left = all;
  let off = 0;
  for (const [served, { wanted, had }] of sidecars.entries()) {
    const fair = Math.min(wanted, left / (sidecars.length - served));
    left -= fair;
    off += Math.abs(had - fair) / 2;
  }
  return off / all;
}

/** The peak concurrency of any user. `deaths`: when each sidecar died, which ended its calls. */
export function mostAtOnce(calls: Calls, deaths: readonly (readonly number[])[] = []): number {
  const changes = allowedOf(calls).flatMap(({ user, sidecar, atMs, lastsMs }) => [
    { user, atMs, by: 1 },
    { user, atMs: Math.min(atMs + lastsMs, ...(deaths[sidecar] ?? []).filter((ms) => ms > atMs)), by: -1 },
  ]);
  const running = new Map<string, number>();
  let most = 0;
  for (const { user, by } of changes.sort((a, b) => a.atMs - b.atMs || a.by - b.by)) {
    running.set(user, (running.get(user) ?? 0) + by);
    most = Math.max(most, running.get(user) ?? 0);
  }
  return most;
}
