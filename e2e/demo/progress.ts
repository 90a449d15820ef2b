// Shows that a long step of the demo is still running.

const INTERVAL_MS = 15_000;

/** Prints `activity` and the elapsed time at intervals until `work` settles, and returns its result. */
export async function withProgress<T>(activity: string, work: Promise<T>): Promise<T> {
  const startMs = performance.now();
  const timer = setInterval(
    () => console.log(`  ... ${activity} (${Math.round((performance.now() - startMs) / 1_000)} s)`),
    INTERVAL_MS,
  );
  try {
    return await work;
  } finally {
    clearInterval(timer);
  }
}
