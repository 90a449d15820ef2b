// Searches a parsed document for a text, except in the runs that are known not to have it.

import { runsOf } from './json-outline.ts';
import type { Run } from './known-runs.ts';

/** For each text, whether a run has it. */
const searched = new Map<string, WeakMap<Run, boolean>>();

/** `text` is a constant of the program, in ASCII. */
export function hasText(body: Buffer, text: string): boolean {
  return runsOf(body).length === 0 ? body.includes(text) : lastTextAt(body, text, 0, body.length) >= 0;
}

/** The offset of the last match that lies wholly in `body[start, end)`, or -1. See `hasText`. */
export function lastTextAt(body: Buffer, text: string, start: number, end: number): number {
  const search = (from: number, to: number): number => {
    const found = body.subarray(from, to).lastIndexOf(text);
    return found < 0 ? found : from + found;
  };
  const isInRun = searched.get(text) ?? new WeakMap<Run, boolean>();
  searched.set(text, isInRun);
  let to = end;
  for (const { start: at, run } of runsOf(body).toReversed()) {
    if (at >= to || at + run.bytes <= start) continue;
    if (!isInRun.has(run)) isInRun.set(run, search(at, at + run.bytes) >= 0);
    if (isInRun.get(run)) continue;
    // A match may still cross either end of the run.
    const found = search(Math.max(start, at + run.bytes - text.length), to);
    if (found >= 0) return found;
    to = Math.min(to, at + text.length);
  }
  return search(start, to);
}
