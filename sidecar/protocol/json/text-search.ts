// Searches a parsed document for a string, skipping runs that are known not to contain it.

import { runsOf } from './json-outline.ts';
import type { Run } from './known-runs.ts';

/** Caches, for each search string, whether a run contains it. */
const searched = new Map<string, WeakMap<Run, boolean>>();

/** Whether the body contains `text`, which must be an ASCII constant. */
export function hasText(body: Buffer, text: string): boolean {
  const isInRun = searched.getOrInsertComputed(text, () => new WeakMap<Run, boolean>());
  let from = 0;
  for (const { start, run } of runsOf(body)) {
    const end = start + run.bytes;
    if (!isInRun.has(run)) isInRun.set(run, body.subarray(start, end).includes(text));
    // A match may still cross either end of the run.
    if (isInRun.get(run) || body.subarray(from, start + text.length).includes(text)) return true;
    from = Math.max(from, end - text.length);
  }
  return body.includes(text, from);
}

/** Returns the parts of the body outside the runs in `seen`, and adds its other runs to `seen`. No string is split. */
export function unseenParts(body: Buffer, seen: WeakSet<Run>): Buffer[] {
  const parts: Buffer[] = [];
  let from = 0;
  for (const { start, run } of runsOf(body)) {
    if (seen.has(run)) {
      parts.push(body.subarray(from, start));
      from = start + run.bytes;
    } else seen.add(run);
  }
  return [...parts, body.subarray(from)];
}
