// Stops in words for people.

import { type StopTarget, TARGET_PARTS, toTimestamp } from '../../core/stop/stop.ts';
import type { StopAct } from '../../core/stop/stop-act.ts';
import { toPrintable } from '../../runtime/printable.ts';

const MAX_LINE = 2_048;

/** `agent coder, tool Bash`, or `everything`. */
export function describeTarget(target: StopTarget): string {
  const parts = partsOf(target).map(([part, glob]) => `${part} ${glob}`);
  return parts.length === 0 ? 'everything' : toPrintable(parts.join(', '), MAX_LINE);
}

/** The flags that name this target, for a POSIX shell. */
export function toTargetFlags(target: StopTarget): string {
  const flags = partsOf(target).map(([part, glob]) => `--${part} ${quoted(glob)}`);
  return flags.length === 0 ? '--everything' : toPrintable(flags.join(' '), MAX_LINE);
}

/** `agent coder is stopped by ann until 2027-01-31T18:00:00Z: it loops`. */
export function describeStop({ target, by, untilMs, reason }: StopAct): string {
  const until = Number.isFinite(untilMs) ? ` until ${toTimestamp(untilMs)}` : '';
  const line = `${describeTarget(target)} is stopped by ${by}${until}${reason === '' ? '' : `: ${reason}`}`;
  return toPrintable(line, MAX_LINE);
}

function partsOf(target: StopTarget): (readonly [part: string, glob: string])[] {
  return TARGET_PARTS.flatMap((part) => {
    const glob = target[part];
    return glob === undefined ? [] : [[part, glob] as const];
  });
}

/** One word for a POSIX shell. */
export function quoted(word: string): string {
  return /^[\w.@:/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
