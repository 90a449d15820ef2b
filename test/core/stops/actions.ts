import type { StopTarget } from '../../../core/policy/stop-rule.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';

/** A stop by ann with no expiry, with `change` applied. */
export function actionOf(target: StopTarget, change: Partial<StopAction> = {}): StopAction {
  return {
    kind: 'stop',
    by: 'ann',
    atMs: 0,
    untilMs: Number.POSITIVE_INFINITY,
    reason: '',
    target,
    ...change,
  };
}
