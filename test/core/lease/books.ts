// Reconciles a budget's recorded usage with a meter that sees every call.

import { UNKNOWN } from '../../../core/call/call.ts';
import { allowedOf, unitsOf } from './meter.ts';
import type { SharedWorld } from './shared-world.ts';

/**
 * Returns the usage totals for each key. Call this only when no call is running and every sidecar has reported.
 * `unexplained` is the recorded usage beyond calls and write-offs. It is negative if calls spent some of the
 * written-off units.
 */
export function booksOf(world: SharedWorld) {
  return Array.from(world.used, ([user, used]) => {
    const metered = unitsOf(allowedOf(world.calls).filter((call) => call.user === user));
    const losses = world.lost.filter(({ bucket }) => user === UNKNOWN || bucket.key.includes(user));
    const writtenOff = losses.reduce((sum, { units }) => sum + units, 0);
    return { user, used, metered, writtenOff, unexplained: used - metered - writtenOff };
  });
}
