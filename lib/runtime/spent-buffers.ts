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
 * Counts a buffer read from a socket, and sometimes collects the young generation. `keptBytes`: the bytes of the same
 * body that are already buffered.
 */
export function countBuffer({ length }: Buffer, keptBytes: number): void {
  // Skip large bodies: they survive young collections, and a young collection during a full one finishes the full one
  // in a single pause.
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
 * the original flags: see docs/adr/0053-memory-and-start.md.
 */
function tuneCollector(): NodeJS.GCFunction {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  // Node exposes `gc` only to contexts created under this flag.
  setFlagsFromString('--expose-gc');
  const collector = process.getBuiltinModule('node:vm').runInNewContext('gc');
  setFlagsFromString(`--no-expose-gc --memory-reducer-delay-ms=${SHRINK_DELAY_MS}`);
  return collector;
}
