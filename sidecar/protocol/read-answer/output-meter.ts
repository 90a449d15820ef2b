// How much text a streamed answer has produced, for the case that its usage never comes.

import { KeyTable, NO_KEY } from '../json/json-keys.ts';
import { JsonScan, type JsonVisitor } from '../json/json-scan.ts';
import { startsWith, stringEnd } from '../json/json-tokens.ts';
import { KeySearch } from '../json/key-search.ts';

const QUOTE = 0x22;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** How the deltas begin that have one string and nothing else: nearly all of a chat, and of Anthropic's messages. */
const USUAL_STARTS = [
  '{"content":"',
  '{"type":"text_delta","text":"',
  '{"type":"input_json_delta","partial_json":"',
  '{"type":"thinking_delta","thinking":"',
].map((text) => Buffer.from(text));
const DELTA = new KeySearch('delta');
const CHOICES = new KeySearch('choices');
const TEXT = new KeySearch('text');
/** Strings in a delta that the model did not write. */
const NOT_WRITTEN = new KeyTable(['role', 'type', 'id', 'signature']);

/**
 * Counts the bytes of the strings in the `delta` of each event, or of the `delta` itself where it is a string (in older completions
 * the `text` of a choice): text,
 * refusals, thinking, and the names and arguments of tools, in all APIs. An approximation: escapes count as they are
 * written, and of several deltas in one event only the first counts.
 */
export class OutputMeter implements JsonVisitor {
  outputBytes = 0;
  private bytes: Buffer = Buffer.alloc(0);
  /** Where the event ends. */
  private end = 0;
  private isWritten = false;
  /** Where the last delta stood, from the start of its event: streams repeat themselves. */
  private usualPlace = 0;

  /** Adds the event whose JSON is `bytes[start, end)`. False when there was nothing in it. */
  addEvent(bytes: Buffer, start: number, end: number): boolean {
    const before = this.outputBytes;
    const value = this.deltaIn(bytes, start, end);
    if (value < 0 || value >= end) return false;
    this.end = end;
    if (bytes[value] === QUOTE) this.add(value + 1, stringEnd(bytes, value + 1, end));
    else if (bytes[value] === OPEN_OBJECT && !this.addUsual(bytes, value)) {
      this.bytes = bytes;
      new JsonScan(bytes, value, end).walk(this);
    }
    return this.outputBytes > before;
  }

  key(start: number, end: number): void {
    this.isWritten = NOT_WRITTEN.find(this.bytes, start, end) === NO_KEY;
  }

  string(start: number, end: number): void {
    if (this.isWritten) this.add(start, end);
  }

  open(): void {
    this.isWritten = true;
  }

  close(): void {
    this.isWritten = true;
  }

  /** A usual delta needs no scan. False for any other. */
  private addUsual(bytes: Buffer, delta: number): boolean {
    const usual = USUAL_STARTS.find((each) => startsWith(bytes, delta, each));
    if (usual === undefined) return false;
    const start = delta + usual.length;
    const quote = stringEnd(bytes, start, this.end);
    if (quote + 1 >= this.end || bytes[quote + 1] !== CLOSE_OBJECT) return false;
    this.add(start, quote);
    return true;
  }

  /** The string of an event that was cut off has no end. */
  private add(start: number, end: number): void {
    this.outputBytes += Math.min(end, this.end) - start;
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

/** The text of the first choice of a completion that is no chat; below 0 where there is none. */
function textIn(bytes: Buffer, start: number, end: number): number {
  const choices = CHOICES.find(bytes, start, end);
  const text = choices < 0 ? choices : TEXT.find(bytes, choices, end);
  return text < 0 ? text : TEXT.valueOf(bytes, text, end);
}
