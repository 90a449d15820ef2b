// How many calls a target got at most within one second.

/** The most of these times in any second, wherever it begins; its end is not part of it. 0 for none. */
export function mostInASecond(timesMs: readonly number[]): number {
  return Math.max(
    0,
    ...timesMs.map((fromMs) => timesMs.filter((atMs) => atMs >= fromMs && atMs < fromMs + 1_000).length),
  );
}
