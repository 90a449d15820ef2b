// Detects a decision log that is not in chronological order. Concatenating logs causes that, and so do log services that
// export the newest line first. Such a log would silently give wrong limits and predictions.

import { Problem } from '../../../lib/runtime/problem.ts';
import type { LogLine } from './log-line.ts';

/** This many lines, or this fraction if it is more, may be out of order. More would distort a 99th percentile. */
const TOLERATED = { lines: 10, fraction: 0.01 };

/**
 * Passes a file's lines through. A line is out of order if an earlier one is more than `maxLateMs` newer.
 * @throws Problem (INVALID) at the end of the file if too many are, or if its time mostly runs backwards.
 */
export async function* checkOrder(
  path: string,
  batches: AsyncIterable<readonly LogLine[]>,
  maxLateMs: number,
): AsyncGenerator<readonly LogLine[]> {
  let [lines, late, stepsBack, previousMs, latestMs] = [0, 0, 0, 0, 0];
  for await (const batch of batches) {
    for (const { ts } of batch.filter(hasTime)) {
      if (ts < latestMs - maxLateMs) late += 1;
      stepsBack += Math.sign(previousMs - ts);
      [lines, previousMs, latestMs] = [lines + 1, ts, Math.max(latestMs, ts)];
    }
    yield batch;
  }
  if (stepsBack > 0 || late > Math.max(TOLERATED.lines, TOLERATED.fraction * lines))
    throw new Problem(
      'INVALID',
      `the decision log ${path} is not in chronological order; pass each log as a separate file, or sort it: jq -sc 'sort_by(.ts)[]'`,
    );
}

/** Whether the line's timestamp is in the valid range. A corrupt line may have an out-of-range timestamp. */
export function hasTime({ ts }: LogLine): boolean {
  return ts >= 0 && ts < Date.UTC(9000, 0);
}
