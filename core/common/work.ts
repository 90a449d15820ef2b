// The core has no clock, so it marks where long work may be paused, and its caller decides when.

/** Work that yields at each point where it may be paused. */
export type Work<Result> = Generator<undefined, Result, undefined>;
