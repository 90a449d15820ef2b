// Work for a call that is mostly short and sometimes long: it ends at once where it can, and else shares the event loop.

/** Work that yields wherever it may be paused, after well under a millisecond. */
export type Steps<Result = void> = Generator<undefined, Result, undefined>;

const SLICE_MS = 1;

/** After so many slices work counts as long, and no longer keeps shorter work waiting. */
const SHORT_SLICES = 32;

type Paused = {
  /** Does one slice; true where the work is over. */
  readonly advance: () => boolean;
  slices: number;
};

// Only the first of each queue advances, so that few results are half built at a time. The queues take turns, with one slice in a
// turn of the event loop: much work blocks no longer than a little.
const short: Paused[] = [];
const long: Paused[] = [];
let servedLast = long;
let isScheduled = false;

/** Does all steps now. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/**
 * Does the steps for a millisecond now, and the rest in later turns of the event loop. Calls `done` once, within this call if it can;
 * never, if the work is paused while `owner` is closed.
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
  // Before the slice, so that one that throws does not strand the others.
  schedule();
  if (work === undefined || work.advance()) return;
  work.slices += 1;
  if (work.slices === SHORT_SLICES) long.push(work);
  else servedLast.unshift(work);
  schedule();
}
