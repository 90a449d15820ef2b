// Reconciles a budget's recorded usage with a meter that sees every call.

import { UNKNOWN } from '../../../core/call/call.ts';
import { allowedOf, unitsOf } from './meter.ts';
import type { SharedWorld } from './shared-world.ts';

/**
 * The usage totals for each key. Call it when no call runs and every sidecar has reported. `unexplained` is what counts
 * as used beyond calls and write-offs. It is negative if calls have spent some of what was written off.
 */
export function booksOf(world: SharedWorld) {
  return Array.from(world.used, ([user, used]) => {
    const metered = unitsOf(allowedOf(world.calls).filter((call) => call.user === user));
    const losses = world.lost.filter(({ bucket }) => user === UNKNOWN || bucket.key.includes(user));
    const writtenOff = losses.reduce((sum, { units }) => sum + units, 0);
    return { user, used, metered, writtenOff, unexplained: used - metered - writtenOff };
  });
}
