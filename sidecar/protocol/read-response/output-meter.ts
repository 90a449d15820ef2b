// Measures the text in a streamed response, in case its usage is never reported.

import { AUDIO_BYTES_PER_TEXT_BYTE } from '../../../core/estimate/seen-output.ts';
import { JsonKeyTable, NO_KEY } from '../json/json-keys.ts';
import { JsonScan, type JsonVisitor } from '../json/json-scan.ts';
import { startsWith, stringEnd } from '../json/json-tokens.ts';
import { KeySearch } from '../json/key-search.ts';
import { leastTokensIn } from './least-tokens.ts';

const QUOTE = 0x22;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/**
 * The prefixes of deltas that contain a single string. Nearly all Chat Completions, Messages and Converse deltas start
 * with one of these.
 */
const USUAL_STARTS = [
  '{"content":"',
  '{"type":"text_delta","text":"',
  '{"type":"input_json_delta","partial_json":"',
  '{"type":"thinking_delta","thinking":"',
  '{"text":"',
].map((text) => Buffer.from(text));
const DELTA = new KeySearch('delta');
const CHOICES = new KeySearch('choices');
const TEXT = new KeySearch('text');
/** Strings in a delta that the model did not write. */
const NOT_WRITTEN = new JsonKeyTable(['role', 'type', 'id', 'signature']);
/** Strings in a delta that are encoded in base64: audio, images and encrypted reasoning. */
const ENCODED = new JsonKeyTable(['data']);

/**
 * Counts the bytes of the strings in each event's `delta`, or in a choice's `text` in older completions. In all APIs
 * that covers text, the model's refusals, thinking, and tool names and arguments. It is an approximation: escapes count
 * as written, and only the first delta in an event counts.
 *
 * For `leastTokens`, only the shortest string of a delta counts. Any other may be a copy, a label or an attachment.
 */
export class OutputMeter implements JsonVisitor {
  outputBytes = 0;
  leastTokens = 0;
  private bytes: Buffer = Buffer.alloc(0);
  /** The end offset of the current event. */
  private end = 0;
  /** The shortest string of the current delta. Its size is Infinity until there is one. */
  private shortestAt = 0;
  private shortestBytes = 0;
  private isWritten = false;
  private isEncoded = false;
  /** The offset of the last delta in its event. The next event probably has the same layout. */
  private usualPlace = 0;

  /** Adds the event whose JSON is `bytes[start, end)`. Returns false if it had no text. */
  addEvent(bytes: Buffer, start: number, end: number): boolean {
    const before = this.outputBytes;
    const value = this.deltaIn(bytes, start, end);
    if (value < 0 || value >= end) return false;
    this.end = end;
    this.shortestBytes = Number.POSITIVE_INFINITY;
    if (bytes[value] === QUOTE) this.add(value + 1, stringEnd(bytes, value + 1, end));
    else if (bytes[value] === OPEN_OBJECT && !this.addUsual(bytes, value)) {
      this.bytes = bytes;
      new JsonScan(bytes, value, end).walk(this);
    }
    if (this.shortestBytes < Number.POSITIVE_INFINITY)
      this.leastTokens += leastTokensIn(bytes, this.shortestAt, this.shortestAt + this.shortestBytes);
    return this.outputBytes > before;
  }

  key(start: number, end: number): void {
    this.isWritten = NOT_WRITTEN.find(this.bytes, start, end) === NO_KEY;
    this.isEncoded = ENCODED.find(this.bytes, start, end) !== NO_KEY;
  }

  string(start: number, end: number): void {
    if (this.isEncoded) this.outputBytes += Math.ceil(this.sizeOf(start, end) / AUDIO_BYTES_PER_TEXT_BYTE);
    else if (this.isWritten) this.add(start, end);
  }

  open(): void {
    this.isWritten = true;
    this.isEncoded = false;
  }

  close(): void {
    this.isWritten = true;
    this.isEncoded = false;
  }

  /** The fast path for a usual delta, without a scan. Returns false for any other. */
  private addUsual(bytes: Buffer, delta: number): boolean {
    const usual = USUAL_STARTS.find((each) => startsWith(bytes, delta, each));
    if (usual === undefined) return false;
    const start = delta + usual.length;
    const quote = stringEnd(bytes, start, this.end);
    if (quote + 1 >= this.end || bytes[quote + 1] !== CLOSE_OBJECT) return false;
    this.add(start, quote);
    return true;
  }

  private add(start: number, end: number): void {
    const size = this.sizeOf(start, end);
    this.outputBytes += size;
    if (size === 0 || size >= this.shortestBytes) return;
    this.shortestAt = start;
    this.shortestBytes = size;
  }

  /**
   * Measures a string, but only up to the end of the event. If the event is truncated, the scan may have found the
   * closing quote beyond it.
   */
  private sizeOf(start: number, end: number): number {
    return Math.max(0, Math.min(end, this.end) - start);
  }

  private deltaIn(bytes: Buffer, start: number, end: number): number {
    const usual = DELTA.valueOf(bytes, start + this.usualPlace, end);
    if (usual >= 0) return usual;
    const at = DELTA.find(bytes, start, end);
    if (at < 0) return textIn(bytes, start, end);
    this.usualPlace = at - start;
    return DELTA.valueOf(bytes, at, end);
  }
}

/** Returns the offset of `text` in the first choice of a legacy completion. The result is negative if there is none. */
function textIn(bytes: Buffer, start: number, end: number): number {
  const choices = CHOICES.find(bytes, start, end);
  const text = choices < 0 ? choices : TEXT.find(bytes, choices, end);
  return text < 0 ? text : TEXT.valueOf(bytes, text, end);
}
