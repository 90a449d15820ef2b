// Applies priorities when a target is in trouble. Sidecars do not know each other, but all of them see the trouble.
// Those below Normal shrink further than their own calls require. Those above Normal shrink only if the trouble
// continues after the others have shrunk.

import { WEIGHTS } from '../policy/priority.ts';
import type { TargetSample } from './pace.ts';

/**
 * The extra wait for each priority above Normal. In this time lower priorities shrink, and the target's queue drains.
 */
const TURN_MS = 2_500;
/** Each healthy second restores this fraction of a second of waiting, so intermittent trouble adds up. */
const REGAINED = 0.2;

export class PriorityBackoff {
  /** The weight of this sidecar's priority. */
  weight = WEIGHTS.Normal;
  #waitedMs = 0;

  /** See `PaceBounds.depth`. */
  get depth(): number {
    return Math.max(1, WEIGHTS.Normal / this.weight);
  }

  /** Whether there is trouble, and this sidecar still waits for lower priorities to shrink. Call it once per step. */
  waits({ verdict, ms }: Pick<TargetSample, 'verdict' | 'ms'>): boolean {
    const longestMs = TURN_MS * Math.log2(this.weight / WEIGHTS.Normal);
    const waitedMs = this.#waitedMs + (verdict === 'well' ? -REGAINED * ms : ms);
    this.#waitedMs = Math.max(0, Math.min(longestMs, waitedMs));
    return verdict !== 'well' && waitedMs < longestMs;
  }
}
