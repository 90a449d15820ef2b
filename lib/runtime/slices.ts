// Time slicing for per-call work that is usually short. Short work finishes synchronously, while long work yields to
// the event loop.

/** Work that yields at each point where it may be paused. A step takes well under a millisecond. */
export type Steps<Result = void> = Generator<undefined, Result, undefined>;

const SLICE_MS = 1;

/** After this many slices, work is classed as long and no longer delays shorter work. */
const SHORT_SLICES = 32;

type PausedWork = {
  /** Runs one slice. Returns true if the work is finished. */
  readonly advance: () => boolean;
  slices: number;
};

// The queues of paused work. Only the head of each queue advances, so few partial results exist at a time. The queues
// take turns, and each event loop iteration runs one slice. More queued work therefore does not block the loop for
// longer.
const short: PausedWork[] = [];
const long: PausedWork[] = [];
let servedLast = long;
let isScheduled = false;

/** Runs all steps synchronously. */
export function runToCompletion<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/**
 * Runs the steps for a millisecond now, and the rest in later turns of the event loop. Calls `done` once, synchronously
 * if possible. If `owner` closes while the work is paused, `done` is never called.
 */
export function inSlices<Result>(
  steps: Steps<Result>,
  owner: { readonly isOpen: boolean },
  done: (result: Result) => void,
): void {
  if (doSlice(steps, done)) return;
  short.push({ advance: () => !owner.isOpen || doSlice(steps, done), slices: 0 });
  schedule();
}

function doSlice<Result>(steps: Steps<Result>, done: (result: Result) => void): boolean {
  const endMs = performance.now() + SLICE_MS;
  let step = steps.next();
  while (!step.done && performance.now() < endMs) step = steps.next();
  if (step.done) done(step.value);
  return step.done === true;
}

function schedule(): void {
  if (isScheduled || short.length + long.length === 0) return;
  isScheduled = true;
  setImmediate(resume);
}

function resume(): void {
  isScheduled = false;
  const other = servedLast === short ? long : short;
  if (other.length > 0) servedLast = other;
  const work = servedLast.shift();
  // Scheduled before the slice runs, so that a slice that throws does not strand the other work.
  schedule();
  if (work === undefined || work.advance()) return;
  work.slices += 1;
  if (work.slices === SHORT_SLICES) long.push(work);
  else servedLast.unshift(work);
  schedule();
}
