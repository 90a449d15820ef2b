// The warnings about a plan ceiling, for a sidecar and for the runs that join it.

import { BoundedMap } from '../common/bounded-map.ts';
import { describeWindow, isNearCeiling } from './plan-ceiling.ts';
import type { AccountPlan } from './plan-view.ts';
import { type PlanWindow, windowName } from './plan-window.ts';

const MAX_WINDOWS = 1_000;

/** What a response had instead of a usable reading, and the fix. A joined run does not learn the cause. */
const GAPS = {
  unreadable: "an invalid plan reading; check this machine's clock, or upgrade Flyball",
  missing: 'no plan reading; set a budget if your plan is billed by usage, and otherwise upgrade Flyball',
  'no-subscription': 'no plan reading; sign in with a subscription, or set a budget',
  joined: 'no usable plan reading; see the log of flyball serve',
} as const;

/** Why a call told Flyball nothing, or not everything, about its plan. */
export type ReadingGap = keyof typeof GAPS;

/** Returns the warning about a call without a usable reading. */
export function describeGap(upstream: string, gap: ReadingGap): string {
  return `the plan ceiling cannot be enforced at ${upstream}: a response had ${GAPS[gap]}`;
}

/** Warns once per period about each window that is near a ceiling. */
export class CeilingWarnings {
  readonly #warnedUntilMs = new BoundedMap<number>(MAX_WINDOWS);

  /** Returns the warning that is due for this reading, if any. */
  next(
    { upstream, account }: Omit<AccountPlan, 'windows'>,
    window: PlanWindow,
    percent: number,
    { readAtMs, timeZone }: { readonly readAtMs: number; readonly timeZone: string },
  ): string | undefined {
    const key = `${account} ${percent} ${windowName(window)}`;
    if (!isNearCeiling(window, { percent }) || readAtMs < (this.#warnedUntilMs.get(key) ?? 0))
      return undefined;
    this.#warnedUntilMs.set(key, window.resetsAtMs);
    return `${upstream} plan: ${describeWindow(window, { percent }, timeZone)}`;
  }
}
