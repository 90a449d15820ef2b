// Recovers stops after etcd has lost data, by merging the lost stop list into the current one.

import {
  activeAt,
  applyAction,
  findProtected,
  isSameStop,
  type StopAction,
  toActionData,
} from './stop-action.ts';
import type { StopList } from './stop-list.ts';

/** The author recorded for a recovered resume, because a stop list does not record who lifted a stop. */
const UNKNOWN_AUTHOR = 'an unknown user';

/**
 * Returns the actions needed to bring `current` to the state that it would have if the list `lost` had never been lost.
 * `later` lists the actions since `lost.revision`, oldest first, and they take precedence. A stop that is missing from
 * `lost` is treated as lifted.
 */
export function planRecovery(
  lost: StopList,
  later: readonly StopAction[],
  current: readonly StopAction[],
  wallMs: number,
): StopAction[] {
  // Recheck permissions, because the later actions were authorized against a list without the lost stops.
  const replayed = later.reduce(
    (stops, action) => (findProtected(stops, action) ? stops : applyAction(stops, action)),
    lost.stops,
  );
  const [wanted, active] = [activeAt(replayed, wallMs), activeAt(current, wallMs)];
  const known = new Set(active.map(toText));
  const missing = wanted.filter((stop) => !known.has(toText(stop)));
  const resumes = active
    .filter((stop) => !wanted.some((other) => isSameStop(other, stop)))
    .map(({ target, origin }): StopAction => {
      // A revision is the time of the list's last action, so the stop was lifted no later than that.
      const atMs = Math.min(lost.revision, wallMs);
      return {
        kind: 'resume',
        target,
        by: UNKNOWN_AUTHOR,
        atMs,
        untilMs: Number.POSITIVE_INFINITY,
        reason: '',
        ...(origin !== undefined && { origin }),
      };
    });
  return [...missing, ...resumes];
}

function toText(stop: StopAction): string {
  return JSON.stringify(toActionData(stop));
}
