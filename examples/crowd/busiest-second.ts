// Finds the most calls that a target received within one second.

/** The largest number of these times in any sliding window of one second, end excluded. 0 for an empty list. */
export function mostInASecond(timesMs: readonly number[]): number {
  return Math.max(
    0,
    ...timesMs.map((fromMs) => timesMs.filter((atMs) => atMs >= fromMs && atMs < fromMs + 1_000).length),
  );
}
