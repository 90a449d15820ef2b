// Work for a call that is mostly short and sometimes long: it ends at once where it can, and else shares the event loop.

/** Work that yields wherever it may be paused, after well under a millisecond. */
export type Steps<Result = void> = Generator<undefined, Result, undefined>;

const SLICE_MS = 1;

/** Each does one slice. Only the first runs in a turn of the event loop, so that many of them block no longer than one. */
const paused: (() => void)[] = [];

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
  const endMs = performance.now() + SLICE_MS;
  let step = steps.next();
  while (!step.done && performance.now() < endMs) step = steps.next();
  if (step.done) done(step.value);
  else if (paused.push(() => owner.isOpen && inSlices(steps, owner, done)) === 1) setImmediate(resume);
}

function resume(): void {
  const slice = paused.shift();
  if (paused.length > 0) setImmediate(resume);
  slice?.();
}
