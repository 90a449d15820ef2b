// Walks messages and their parts, and classifies each string: whether the model reads it, and as what.

import { JsonKeyTable, NO_KEY } from '../json/json-keys.ts';
import type { Item, JsonVisitor } from '../json/json-scan.ts';
import { isEncodedFile } from './encoded-file.ts';
import { DEFINITION_TYPES } from './other-models.ts';
import { TextTally } from './text-tally.ts';

/**
 * How a key's value is counted in the token estimate. An `unlisted` string is text, unless it is an encoded file. A
 * `literal` string is always text, and so are the unlisted strings in a `literal` object.
 */
type Treatment = 'text' | 'literal' | 'unlisted' | 'code' | 'media' | 'nothing' | 'type' | 'source' | 'field';

/** How an API's content differs from that of the others. */
export type ContentRules = {
  /** The nesting depths at which a `data` member contains a file. */
  readonly fileDepths?: readonly number[];
  /** Whether a string without a key may be a file, as an input to embed may. */
  readonly hasBareFiles?: boolean;
  /** Whether `result` is a tool's output. Otherwise it may be a generated image. */
  readonly hasTextResults?: boolean;
};

/**
 * How each key's value is counted. The keys of different APIs do not conflict. An unlisted key counts too, so no input
 * goes uncounted.
 */
const TREATMENTS: readonly (readonly [key: string, treatment: Treatment | 'data' | 'result'])[] = [
  // The model reads these character by character, even if they are Base64.
  ...[
    'content',
    'text',
    'output',
    'json',
    'value',
    'variables',
    'thinking',
    'reasoning_content',
    'stdout',
  ].map((key) => [key, 'literal'] as const),
  // These keys hold metadata, or content that is not billed.
  ['role', 'nothing'],
  ['type', 'type'],
  ['id', 'nothing'],
  ['call_id', 'nothing'],
  ['tool_call_id', 'nothing'],
  ['tool_use_id', 'nothing'],
  ['cache_control', 'nothing'],
  ['citations', 'nothing'],
  ['signature', 'nothing'],
  ['thoughtSignature', 'nothing'],
  ['thought_signature', 'nothing'],
  // Tool arguments, as JSON in a string (OpenAI) or plain JSON (Anthropic, Gemini), and tool results (Gemini).
  ['arguments', 'code'],
  ['input', 'code'],
  ['args', 'code'],
  ['response', 'code'],
  ['image_url', 'media'],
  ['images', 'media'],
  ['video_url', 'media'],
  ['audio_url', 'media'],
  ['input_audio', 'media'],
  ['audio', 'media'],
  ['file', 'media'],
  ['file_id', 'media'],
  ['file_data', 'media'],
  ['file_url', 'media'],
  ['inlineData', 'media'],
  ['inline_data', 'media'],
  ['fileData', 'media'],
  // Encrypted reasoning is opaque, so it is estimated like an image.
  ['encrypted_content', 'media'],
  ['reasoningEncryptedContent', 'media'],
  // The source of an Anthropic image or document.
  ['source', 'source'],
  // An AI SDK file, or arbitrary text.
  ['data', 'data'],
  ['result', 'result'],
];
const KEYS = new JsonKeyTable(TREATMENTS.map(([key]) => key));
const TREATMENT_OF = TREATMENTS.map(([, treatment]) => treatment);

/** An `item_reference` refers to an item stored at the provider. */
const NOTED_TYPES = new JsonKeyTable(['item_reference', ...DEFINITION_TYPES]);
const REFERENCE = 0;

const OPEN_OBJECT = 0x7b;
const SOURCE_DATA = 0;
const SOURCE_TYPE = 1;
const SOURCE_CONTENT = 2;
const SOURCE_KEYS = new JsonKeyTable(['data', 'type', 'content']);
/** The source types that contain text. All others contain media or refer to it. */
const TEXT_SOURCES = new JsonKeyTable(['text', 'content']);

/** An open `source` object. Its type may come after its data, so the data is classified when the object closes. */
type Source = {
  readonly depth: number;
  readonly outer: Source | undefined;
  key: number;
  isText: boolean;
  dataStart: number;
  dataEnd: number;
};

/** Cached counts per item, in the order of `ContentVisitor.counts`. They depend only on the item's bytes. */
const COUNTS = new WeakMap<Item, readonly number[]>();

/** Counts the model's input in the visited values. Create one for each request. */
export class ContentVisitor implements JsonVisitor {
  readonly tally = new TextTally();
  /** The number of objects directly inside a visited array. */
  items = 0;
  media = 0;
  /** The number of items that only reference their content. */
  references = 0;
  /** The number of objects that may define a provider tool. */
  definitions = 0;
  private readonly bytes: Buffer;
  private readonly rules: ContentRules;
  private depth = 0;
  /** How the next value is counted. In an object, the key determines this. Otherwise `bare` does. */
  private next: Treatment;
  /** For each depth, how a value without a key is counted. The items of a list under an unlisted key are unlisted. */
  private readonly bare: ('text' | 'unlisted')[];
  /** The depth of the outermost open `literal` object; Infinity if there is none. */
  private literalDepth = Number.POSITIVE_INFINITY;
  /**
   * The nesting depth inside a container whose strings are all counted the same way. It is 0 outside such containers.
   */
  private sealed = 0;
  private codeStart = -1;
  /** The innermost open source. */
  private source: Source | undefined = undefined;
  private beforeItem: readonly number[] = [];

  constructor(bytes: Buffer, rules: ContentRules = {}) {
    this.rules = rules;
    this.next = rules.hasBareFiles ? 'unlisted' : 'text';
    this.bare = [this.next];
    this.bytes = bytes;
  }

  key(start: number, end: number): void {
    if (this.sealed > 0) return;
    const source = this.openSource();
    if (source === undefined) {
      const index = KEYS.find(this.bytes, start, end);
      this.next = index < 0 ? 'unlisted' : this.treatmentOf(index);
    } else {
      source.key = SOURCE_KEYS.find(this.bytes, start, end);
      this.next = source.key === SOURCE_CONTENT ? 'text' : 'field';
    }
  }

  string(start: number, end: number): void {
    if (this.sealed > 0) return;
    switch (this.next) {
      case 'unlisted':
        if (this.depth < this.literalDepth && isEncodedFile(this.bytes, start, end)) this.media += 1;
        else this.tally.add(this.bytes, start, end, false);
        break;
      case 'text':
      case 'literal':
      case 'source':
        this.tally.add(this.bytes, start, end, false);
        break;
      case 'code':
        this.tally.add(this.bytes, start, end, true);
        break;
      case 'media':
        this.media += 1;
        break;
      case 'field':
        this.noteSourceField(start, end);
        break;
      case 'type':
        this.noteType(NOTED_TYPES.find(this.bytes, start, end));
        break;
      case 'nothing':
    }
  }

  open(start: number): void {
    if (this.sealed > 0) {
      this.sealed += 1;
      return;
    }
    if (this.depth === 1 && this.bytes[start] === OPEN_OBJECT) this.items += 1;
    const treatment = this.next;
    if (treatment === 'text' || treatment === 'literal' || treatment === 'unlisted' || treatment === 'source')
      this.descend(treatment, start);
    else this.seal(treatment, start);
  }

  close(end: number): void {
    if (this.sealed > 0) {
      this.sealed -= 1;
      if (this.sealed === 0 && this.codeStart >= 0) this.tally.add(this.bytes, this.codeStart, end, true);
      return;
    }
    const source = this.openSource();
    if (source !== undefined) this.closeSource(source);
    if (this.depth === this.literalDepth) this.literalDepth = Number.POSITIVE_INFINITY;
    this.depth -= 1;
    this.next = this.bare[this.depth] ?? 'text';
  }

  recall(item: Item, start: number): boolean {
    const known = COUNTS.get(item);
    if (known === undefined) {
      this.beforeItem = this.counts();
      return false;
    }
    const { tally } = this;
    tally.proseBytes += known[0] ?? 0;
    tally.codeBytes += known[1] ?? 0;
    tally.digitBytes += known[2] ?? 0;
    tally.nonAsciiBytes += known[3] ?? 0;
    this.media += known[4] ?? 0;
    this.references += known[5] ?? 0;
    this.definitions += known[6] ?? 0;
    if (this.depth === 1 && this.bytes[start] === OPEN_OBJECT) this.items += 1;
    return true;
  }

  learn(item: Item): void {
    const added = this.counts().map((count, at) => count - (this.beforeItem[at] ?? 0));
    COUNTS.set(item, added);
  }

  private treatmentOf(keyIndex: number): Treatment {
    const treatment = TREATMENT_OF[keyIndex] ?? 'text';
    if (treatment === 'data') return this.rules.fileDepths?.includes(this.depth) ? 'media' : 'unlisted';
    if (treatment === 'result') return this.rules.hasTextResults ? 'literal' : 'unlisted';
    return treatment;
  }

  private counts(): number[] {
    const { proseBytes, codeBytes, digitBytes, nonAsciiBytes } = this.tally;
    return [proseBytes, codeBytes, digitBytes, nonAsciiBytes, this.media, this.references, this.definitions];
  }

  private noteType(index: number): void {
    if (index === REFERENCE) this.references += 1;
    else if (index !== NO_KEY) this.definitions += 1;
  }

  private descend(treatment: Treatment, start: number): void {
    this.depth += 1;
    this.next = treatment === 'unlisted' ? 'unlisted' : 'text';
    this.bare[this.depth] = this.next;
    if (treatment === 'literal' && this.bytes[start] === OPEN_OBJECT)
      this.literalDepth = Math.min(this.literalDepth, this.depth);
    if (treatment !== 'source') return;
    this.source = {
      depth: this.depth,
      outer: this.source,
      key: NO_KEY,
      isText: false,
      dataStart: 0,
      dataEnd: 0,
    };
  }

  private seal(treatment: Treatment, start: number): void {
    this.sealed = 1;
    this.codeStart = treatment === 'code' ? start : -1;
    if (treatment === 'media') this.media += 1;
  }

  /** Returns the open `source` object, if the visitor is directly inside it. */
  private openSource(): Source | undefined {
    const source = this.source;
    return source !== undefined && source.depth === this.depth ? source : undefined;
  }

  private noteSourceField(start: number, end: number): void {
    const source = this.openSource();
    if (source?.key === SOURCE_TYPE) source.isText ||= TEXT_SOURCES.find(this.bytes, start, end) !== NO_KEY;
    if (source?.key !== SOURCE_DATA) return;
    source.dataStart = start;
    source.dataEnd = end;
  }

  private closeSource(source: Source): void {
    this.source = source.outer;
    if (source.isText) this.tally.add(this.bytes, source.dataStart, source.dataEnd, false);
    else this.media += 1;
  }
}
