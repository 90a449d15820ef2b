// Frees the buffers of large bodies while that is cheap.
//
// V8 collects the young generation when objects fill it, but a Buffer's bytes are outside the heap. Large bodies create
// few objects, so their buffers pile up until they trigger a full collection, at about 16 MiB in a small heap. That
// takes 10 to 30 ms; a young collection takes a third of a millisecond.

/**
 * Maximum uncollected bytes, excluding copies. A lower value would promote bodies still in transit to the old
 * generation. Twice this value, together with those bodies, would trigger full collections.
 */
const MAX_UNCOLLECTED_BYTES = 4 * 2 ** 20;

/** Smaller buffers come with enough objects to trigger collections by themselves. */
const MIN_COUNTED_BYTES = 8 * 1_024;

/**
 * V8 shrinks the heap 8 s after its last full collection, and drops most optimized code with it. Agents pause longer
 * than that for one tool call, so a sidecar that has seen large bodies waits this long.
 */
const SHRINK_DELAY_MS = 120_000;

let uncollectedBytes = 0;
let collect: NodeJS.GCFunction | undefined;

/**
 * Counts a buffer read from a socket, and sometimes collects the young generation. `keptBytes`: the bytes of the same
 * body that are already buffered.
 */
export function countBuffer({ length }: Buffer, keptBytes: number): void {
  // A larger body survives young collections. A young collection during a full one also finishes that in one pause.
  if (length < MIN_COUNTED_BYTES || keptBytes > MAX_UNCOLLECTED_BYTES) return;
  uncollectedBytes += length;
  if (uncollectedBytes < MAX_UNCOLLECTED_BYTES) return;
  uncollectedBytes = 0;
  collect ??= tuneCollector();
  collect({ type: 'minor' });
}

/** Runs a full collection if the process has more resident memory than this. That blocks it for tens of milliseconds. */
export function collectAbove(residentBytes: number): void {
  try {
    if (process.memoryUsage.rss() <= residentBytes) return;
  } catch {
    // Reading the resident size opens a file, which fails when the process is out of descriptors.
    return;
  }
  collect ??= tuneCollector();
  collect();
}

/** Frees the memory without waiting for a collection, and detaches its views. No I/O on it may be pending. */
export function freeBuffer(memory: ArrayBuffer): void {
  memory.transfer(0);
}

/** Cached code is valid only under the original flags, so they are changed late: docs/adr/0053-memory-and-start.md. */
function tuneCollector(): NodeJS.GCFunction {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  // Node exposes `gc` only to contexts created under this flag.
  setFlagsFromString('--expose-gc');
  const collector = process.getBuiltinModule('node:vm').runInNewContext('gc');
  setFlagsFromString(`--no-expose-gc --memory-reducer-delay-ms=${SHRINK_DELAY_MS}`);
  return collector;
}
