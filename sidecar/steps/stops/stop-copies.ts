// Stops belong to the user, but each other state folder has a copy of those that apply to its processes. A folder that
// moves to another machine or account therefore takes its stops along.

import { activeAt, isSameStop, type StopAction, toActionData } from '../../../core/stops/stop-action.ts';
import { replay } from './stop-file.ts';

/**
 * Returns one history. What only the copies have comes first, so that the user's own actions can lift it, and it cannot
 * lift theirs. The exception is a stop that is newer than the user's last resume of it.
 */
export function mergeStops(copies: readonly StopAction[], own: readonly StopAction[]): readonly StopAction[] {
  if (copies.length === 0) return own;
  const known = new Set(own.map(toLine));
  const onlyCopied = copies.filter((action) => !known.has(toLine(action)));
  const newer = replay(copies).filter((stop) => {
    const last = own.findLast((action) => isSameStop(action, stop));
    return last?.kind === 'resume' && last.atMs < stop.atMs && onlyCopied.includes(stop);
  });
  return [...onlyCopied.filter((action) => !newer.includes(action)), ...own, ...newer];
}

/**
 * Returns the actions to append to `copy`, so that it has the same active stops as `merged`. Stops for which `applies`
 * is false are left out.
 */
export function findUncopied(
  copy: readonly StopAction[],
  merged: readonly StopAction[],
  applies: (stop: StopAction) => boolean,
  wallMs: number,
): StopAction[] {
  const [copied, active] = [activeAt(replay(copy), wallMs), activeAt(replay(merged), wallMs)];
  const candidates = [...copied, ...active.filter(applies)];
  const latest = new Set(
    candidates.flatMap((stop) => merged.findLast((action) => isSameStop(action, stop)) ?? []),
  );
  const lines = new Set(copied.map(toLine));
  return [...latest].filter((action) => !lines.has(toLine(action)));
}

function toLine(action: StopAction): string {
  return JSON.stringify(toActionData(action));
}
