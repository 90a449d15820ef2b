// Frees the buffers of large bodies while that is cheap.
//
// V8 collects the young generation when objects fill it, but a Buffer's bytes are outside the heap. Large bodies create
// few objects, so their buffers pile up until they trigger a full collection, at about 16 MiB in a small heap. That
// takes 10 to 30 ms; a young collection takes a third of a millisecond.

/**
 * A young collection is triggered after this many bytes, not counting copies. With a lower value, bodies still in
 * transit would be promoted to the old generation. With twice this value, the garbage and those bodies together would
 * trigger full collections.
 */
const MAX_UNCOLLECTED_BYTES = 4 * 2 ** 20;

/**
 * The minimum size of a counted buffer. Smaller buffers are allocated along with enough objects to trigger collections
 * anyway.
 */
const MIN_COUNTED_BYTES = 8 * 1_024;

/**
 * The delay before V8 shrinks the heap, in a sidecar that has seen large bodies. By default V8 shrinks it 8 s after the
 * last full collection and discards most optimized code, but agents pause longer than that for a single tool call.
 */
const SHRINK_DELAY_MS = 120_000;

let uncollectedBytes = 0;
let collect: NodeJS.GCFunction | undefined;

/**
 * Counts a buffer that was read from a socket, and sometimes collects the young generation. `keptBytes` is how much of
 * the same body is already buffered.
 */
export function countBuffer({ length }: Buffer, keptBytes: number): void {
  // Skip large bodies, because they survive young collections. Also, a young collection that starts during a full
  // collection forces the full one to finish in a single pause.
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

/**
 * Frees a buffer immediately, without waiting for a collection, and detaches its views. No I/O on the buffer may be
 * pending.
 */
export function freeBuffer(memory: ArrayBuffer): void {
  memory.transfer(0);
}

/**
 * Sets the garbage collector's flags, and returns `gc`. The flags are set late, because cached code is valid only under
 * the original flags: see design/adr/0053-memory-and-start.md.
 */
function tuneCollector(): NodeJS.GCFunction {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  // Node exposes `gc` only to contexts created under this flag.
  setFlagsFromString('--expose-gc');
  const collector = process.getBuiltinModule('node:vm').runInNewContext('gc');
  setFlagsFromString(`--no-expose-gc --memory-reducer-delay-ms=${SHRINK_DELAY_MS}`);
  return collector;
}
