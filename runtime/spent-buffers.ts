// Frees the buffers of large bodies while that is cheap.
//
// V8 collects the young generation when its objects fill it, and the bytes of a Buffer lie outside. Large bodies make few objects, so their
// buffers pile up until 64 MiB of them start a full collection: 10 to 30 ms, where a young one takes a third of one.

/** So much may pile up, beside copies of it. Less would promote bodies that are still on their way. */
const MAX_UNCOLLECTED_BYTES = 4 * 2 ** 20;

/** Smaller buffers come with enough objects. */
const MIN_COUNTED_BYTES = 8 * 1_024;

let uncollectedBytes = 0;
let collect: NodeJS.GCFunction | undefined;

/** Counts a buffer that was read from a socket, and is kept with so many bytes before it. Now and then it collects the young generation. */
export function countBuffer({ length }: Buffer, keptBytes: number): void {
  // A larger body survives young collections, and one that meets a full collection under way ends that in a single pause.
  if (length < MIN_COUNTED_BYTES || keptBytes > MAX_UNCOLLECTED_BYTES) return;
  uncollectedBytes += length;
  if (uncollectedBytes < MAX_UNCOLLECTED_BYTES) return;
  uncollectedBytes = 0;
  collect ??= exposeCollector();
  collect({ type: 'minor' });
}

/** Node offers it only to contexts that are made under this flag. Cached code is valid only under the flags of before. */
function exposeCollector(): NodeJS.GCFunction {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  setFlagsFromString('--expose-gc');
  const collector = process.getBuiltinModule('node:vm').runInNewContext('gc');
  setFlagsFromString('--no-expose-gc');
  return collector;
}
