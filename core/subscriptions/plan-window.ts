// The windows of a subscription plan, as its provider reports them. Flyball never counts their usage itself.

import { DAY_MS, HOUR_MS, MINUTE_MS } from '../common/time-units.ts';

/** One usage window of a plan. Times are wall-clock milliseconds. */
export type PlanWindow = {
  /** Covers the whole account. It can exceed 100. */
  readonly usedPercent: number;
  readonly lengthMs: number;
  readonly resetsAtMs: number;
  /** Set if the window counts only the models whose names contain this lower-case text. */
  readonly model?: string | undefined;
};

/** A window, with the time at which its reading arrived. */
export type ReadWindow = PlanWindow & { readonly readAtMs: number };

/** How far reset times may differ within one period. Providers round them, and clocks drift. */
const RESET_TOLERANCE_MS = 5 * MINUTE_MS;

/** Maximum number of windows of one account. */
const MAX_WINDOWS = 16;

/** Returns a name such as `5-hour` or `weekly opus`, which is unique among the windows of an account. */
export function windowName({ lengthMs, model }: Pick<PlanWindow, 'lengthMs' | 'model'>): string {
  return model === undefined ? lengthName(lengthMs) : `${lengthName(lengthMs)} ${model}`;
}

function lengthName(lengthMs: number): string {
  if (lengthMs < HOUR_MS) return `${Math.round(lengthMs / MINUTE_MS)}-minute`;
  const hours = Math.round(lengthMs / HOUR_MS);
  if (hours % 24 !== 0) return `${hours}-hour`;
  return hours === 7 * 24 ? 'weekly' : `${hours / 24}-day`;
}

/**
 * Whether a new reading makes sense at this time. If the format or this machine's clock is wrong, the window would
 * otherwise expire immediately, or never.
 */
export function isPlausible({ usedPercent, lengthMs, resetsAtMs }: PlanWindow, wallMs: number): boolean {
  const leftMs = resetsAtMs - wallMs;
  const isLength = lengthMs >= MINUTE_MS && lengthMs <= 366 * DAY_MS;
  const isPercent = usedPercent >= 0 && Number.isFinite(usedPercent);
  return isPercent && isLength && leftMs > -RESET_TOLERANCE_MS && leftMs < lengthMs + DAY_MS;
}

/** Returns the windows that have not been reset yet. */
export function unexpired<Window extends PlanWindow>(windows: readonly Window[], wallMs: number): Window[] {
  return windows.filter(({ resetsAtMs }) => resetsAtMs > wallMs);
}

/**
 * Adds the reading of a call that was sent at `sentMs` to the known windows, and returns the unexpired ones.
 *
 * The responses to parallel calls arrive in any order. So usage falls only by the reading of a call that was sent
 * after the known reading had arrived. Such a reading also removes the other windows of the same models, which the plan
 * has lost, unless a part of it is implausible.
 */
export function mergeReading(
  known: readonly ReadWindow[],
  reading: readonly PlanWindow[],
  { sentMs, wallMs }: { readonly sentMs: number; readonly wallMs: number },
): ReadWindow[] {
  const plausible = reading.filter((window) => isPlausible(window, wallMs));
  // A reading from the future means that the clock was set back.
  const isConcurrent = ({ readAtMs }: ReadWindow): boolean => sentMs <= readAtMs && readAtMs <= wallMs;
  const replaced = new Set(plausible.length < reading.length ? [] : reading.map(({ model }) => model));
  const kept = unexpired(known, wallMs).filter((old) => isConcurrent(old) || !replaced.has(old.model));
  const byName = new Map(kept.map((window) => [windowName(window), window]));
  for (const window of unexpired(plausible, wallMs)) {
    const old = byName.get(windowName(window));
    if (old === undefined || !isConcurrent(old) || window.usedPercent >= old.usedPercent)
      byName.set(windowName(window), { ...window, readAtMs: wallMs });
  }
  return sortWindows(byName.values());
}

/** Returns at most MAX_WINDOWS: those for all models first, and then by length. */
export function sortWindows<Window extends PlanWindow>(windows: Iterable<Window>): Window[] {
  return [...windows]
    .sort((a, b) => Number(a.model !== undefined) - Number(b.model !== undefined) || a.lengthMs - b.lengthMs)
    .slice(0, MAX_WINDOWS);
}

/** Returns the percentage points used between two readings of a window. After a reset, all of its usage is new. */
export function usedBetween(before: PlanWindow, after: ReadWindow): number {
  const isReset =
    before.resetsAtMs <= after.readAtMs || after.resetsAtMs - before.resetsAtMs > RESET_TOLERANCE_MS;
  return isReset ? after.usedPercent : Math.max(0, after.usedPercent - before.usedPercent);
}

/** Formats a percentage with at most one decimal. It rounds down, so that it never shows a ceiling too early. */
export function toPercentText(percent: number): string {
  return `${Math.floor(percent * 10 + 1e-6) / 10} %`;
}

/** Rounds a reset time up to a minute, for display. It ignores the milliseconds that a computed time is off by. */
export function toResetMinute(resetsAtMs: number): number {
  return Math.ceil(Math.round(resetsAtMs / 1_000) / 60) * MINUTE_MS;
}
