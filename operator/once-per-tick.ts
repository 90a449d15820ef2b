// Coalesces many changes into one call.

/**
 * Returns a function that schedules `task` for the next turn of the event loop. Several calls before then run it once.
 */
export function oncePerTick(task: () => void): () => void {
  let isDue = false;
  return () => {
    if (isDue) return;
    isDue = true;
    setImmediate(() => {
      isDue = false;
      task();
    });
  };
}
