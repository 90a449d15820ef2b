// Applies `spec.planCeilingPercent` to the windows of an account: when to warn, to tell the model, and to deny.

import { UNREADABLE_MODEL } from '../call/call.ts';
import { toZonedTime } from '../common/timestamp.ts';
import type { Denial } from '../denial/denial.ts';
import { classOfWait } from '../denial/retry-after.ts';
import type { CeilingRule } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import { CODEX_RESERVE } from '../prices/model-names.ts';
import { type PlanWindow, toPercentText, toResetMinute, windowName } from './plan-window.ts';

/** The person is warned at this percentage of a ceiling, which is also the default of a limit's `warnAt`. */
const WARN_AT = 80;

/** The model is told this many percentage points before a ceiling. Readings can be whole numbers. */
const NOTE_POINTS = 2;

/** A denied call brings no reading, so one call, the probe, passes a ceiling at this interval. */
const PROBE_INTERVAL_MS = 3_600_000;
const PROBE_SENTENCE = ' One call per hour is allowed, to detect an early reset.';

/** Returns the lowest ceiling in this mode, if there is one. */
export function lowestCeiling(rules: readonly CeilingRule[], mode: Mode): CeilingRule | undefined {
  return rules.filter((rule) => rule.mode === mode).sort((a, b) => a.percent - b.percent)[0];
}

/** Returns the windows that count a call to any of these models. All of them may count an unreadable one. */
export function windowsOfModels<Window extends PlanWindow>(
  windows: readonly Window[],
  models: readonly string[],
): Window[] {
  return windows.filter((window) => models.some((model) => countsModel(window, model)));
}

function countsModel(window: PlanWindow, model: string): boolean {
  if (window.model === undefined) return model !== CODEX_RESERVE.name;
  return model === UNREADABLE_MODEL || model.toLowerCase().includes(window.model);
}

/** Whether a reading or a probe at `checkedAtMs` is too old to deny a call. The clock may have been set back since. */
export function isProbeDue(checkedAtMs: number, wallMs: number): boolean {
  return Math.abs(wallMs - checkedAtMs) >= PROBE_INTERVAL_MS;
}

/** Whether the person should be warned about this window. */
export function isNearCeiling(
  { usedPercent }: PlanWindow,
  { percent }: Pick<CeilingRule, 'percent'>,
): boolean {
  return 100 * usedPercent >= WARN_AT * percent;
}

/** Returns the window that the model should be told about, if there is one. */
export function findEndingWindow(windows: readonly PlanWindow[], rule: CeilingRule): PlanWindow | undefined {
  return windows.find(
    (window) => isNearCeiling(window, rule) && window.usedPercent >= rule.percent - NOTE_POINTS,
  );
}

/**
 * Returns a denial if one of these unexpired windows has reached the ceiling. It names the one that resets last,
 * because the call must wait for all of them.
 */
export function ceilingDenialOf(
  windows: readonly PlanWindow[],
  rule: CeilingRule,
  wallMs: number,
  timeZone: string,
): Denial | undefined {
  const [window] = windows
    .filter(({ usedPercent }) => usedPercent >= rule.percent)
    .sort((a, b) => b.resetsAtMs - a.resetsAtMs);
  if (window === undefined) return undefined;
  const waitMs = window.resetsAtMs - wallMs;
  return {
    class: classOfWait(waitMs),
    reason: 'PLAN_CEILING_REACHED',
    waitMs,
    violations: [],
    policy: rule.policy,
    detail: `Plan ceiling reached: ${describeWindow(window, rule, timeZone)}.${waitMs > PROBE_INTERVAL_MS ? PROBE_SENTENCE : ''}`,
  };
}

/** Returns a clause such as `the 5-hour window is 72 % used (ceiling 70 %), and resets at 2026-12-31 15:00 UTC-8`. */
export function describeWindow(
  window: PlanWindow,
  { percent }: Pick<CeilingRule, 'percent'>,
  timeZone: string,
): string {
  const reset = toZonedTime(toResetMinute(window.resetsAtMs), timeZone);
  return `the ${windowName(window)} window is ${toPercentText(window.usedPercent)} used (ceiling ${percent} %), and resets at ${reset}`;
}
