// Who gives way when a target is in trouble. Sidecars know nothing of each other, but all of them see the trouble: so those below
// Normal shrink further than their own calls ask for, and those above it shrink only if the trouble outlasts what the others gave up.

import { WEIGHTS } from '../policy/priority.ts';
import type { Seen } from './pace.ts';

/** Each priority above Normal waits so much longer: in this time those below it have shrunk, and the queue at the target is gone. */
const TURN_MS = 2_500;
/** A second without trouble gives back so much of a second of waiting, so that trouble which comes and goes adds up. */
const REGAINED = 0.2;

export class RightOfWay {
  /** Of this sidecar's priority. */
  weight = WEIGHTS.Normal;
  #waitedMs = 0;

  /** See `PaceBounds.depth`. */
  get depth(): number {
    return Math.max(1, WEIGHTS.Normal / this.weight);
  }

  /** Is there a trouble that is still left to others? Once for each step. */
  waits({ verdict, ms }: Pick<Seen, 'verdict' | 'ms'>): boolean {
    const longestMs = TURN_MS * Math.log2(this.weight / WEIGHTS.Normal);
    const waitedMs = this.#waitedMs + (verdict === 'well' ? -REGAINED * ms : ms);
    this.#waitedMs = Math.max(0, Math.min(longestMs, waitedMs));
    return verdict !== 'well' && waitedMs < longestMs;
  }
}
