// Skips the long values that the events of a stream repeat, such as the instructions and tools of an OpenAI response.
// Comparing their bytes is a hundred times cheaper than scanning them again.

import { freeBuffer } from '../../../lib/runtime/spent-buffers.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { MAX_EVENT_BYTES } from './sse-events.ts';

const MIN_BYTES = 1_024;

/**
 * Tracks repeated values in one stream. Strings, arrays and objects are self-delimiting, so a prefix match with a known
 * value is an exact match.
 */
export class Echoes {
  private readonly values: Buffer<ArrayBuffer>[] = [];
  private roomBytes = MAX_EVENT_BYTES;

  /** Consumes the string, list or object at the current position. Call `peek` first. */
  skip(scan: JsonScan): void {
    const { bytes, pos } = scan;
    const known = this.values.find(
      (value) => value[0] === bytes[pos] && value.equals(bytes.subarray(pos, pos + value.length)),
    );
    if (known !== undefined) scan.pos += known.length;
    else if (scan.skip() && scan.pos - pos >= MIN_BYTES && scan.pos - pos <= this.roomBytes) {
      const copy = Buffer.allocUnsafeSlow(scan.pos - pos);
      bytes.copy(copy, 0, pos);
      this.values.push(copy);
      this.roomBytes -= scan.pos - pos;
    }
  }

  /**
   * Frees the copies immediately. By the end of a stream they are in V8's old generation, so the garbage collector
   * would free them late.
   */
  clear(): void {
    for (const { buffer } of this.values.splice(0)) freeBuffer(buffer);
  }
}
