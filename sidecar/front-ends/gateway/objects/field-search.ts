// Finds the string values of some fields in JSON text, at any depth, without parsing the rest.
//
// The bytes are searched in windows, which bounds each step. An agent sends its whole conversation in each turn, so most
// windows are recognized by their digest, and need no second search.

import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import { hashString } from '../../../../core/common/hash-string.ts';
import { parseJsonText } from '../../../../core/common/json-text.ts';
import { Digest } from '../../../protocol/json/digest.ts';
import { MALFORMED, spaceEnd, stringEnd } from '../../../protocol/json/json-tokens.ts';
import { detached } from '../../../transport/http1/fields.ts';

const WINDOW_BYTES = 32 * 1_024;
/** Each window also has this many bytes of its neighbors, which is more than any pattern of a name looks at. */
const OVERLAP_BYTES = 256;

/** The cache's capacity. A name has weight 1, and uses about 100 bytes. */
const MAX_WEIGHT = 50_000;
const WINDOW_WEIGHT = 6;
/** This many bytes from the end of a window select its entry in the cache. */
const SAMPLE_BYTES = 512;

const ESCAPE = '\\\\u00[\\da-f]{2}';
const ESCAPED_NAME = `\\w{0,32}${ESCAPE}(?:\\w|${ESCAPE}){0,32}`;

const [QUOTE, COLON, OPEN_ARRAY] = Buffer.from('":[');
const TRUE = 'true';
/** A server might ignore what else a list contains, such as `null`, so only these bytes end it. */
const ENDS_LIST = new Set(Buffer.from(']}{:'));

/** A string in a body. `from` and `to` include its quotes. */
export type Located = { readonly id: string; readonly from: number; readonly to: number };

/** A field's name, and one of its strings. The value `true` counts as an empty string. */
export type FoundValue = readonly [field: string, value: Located];

/** `end` is the offset in the window after the name's closing quote. */
type Name = { readonly field: string; readonly end: number };
type KnownWindow = { readonly user: string; readonly digest: Digest; readonly names: readonly Name[] };

export class FieldSearch {
  readonly #nameEnd: RegExp;
  readonly #known = new BoundedMap<KnownWindow, number>(
    MAX_WEIGHT,
    ({ names }) => WINDOW_WEIGHT + names.length,
  );

  /** `names` is a pattern. It ignores case, as some servers do. Any name with an escape is found too. */
  constructor(names: string) {
    // Most quotes in a prompt end no name, so testing for the colon first is twice as fast.
    this.#nameEnd = new RegExp(`"(?=\\s*(?::|$))(?<="(${names}|${ESCAPED_NAME})")`, 'gi');
  }

  /**
   * Yields each string of each field, also in a list, in linear time. Yields undefined wherever it may be paused. Only the
   * same user's windows are recognized, so that the duration reveals nothing about the prompts of others. Without a
   * `user`, no window is remembered. Returns the offset from which more bytes could complete a name or a value.
   */
  *valuesIn(bytes: Buffer, user: string | undefined): Generator<FoundValue | undefined, number> {
    let readUntil = 0;
    let lastNameEnd = 0;
    for (let start = 0; start < bytes.length; start += WINDOW_BYTES) {
      const [offset, limit] = [Math.max(0, start - OVERLAP_BYTES), start + WINDOW_BYTES];
      const window = bytes.subarray(offset, limit + OVERLAP_BYTES);
      const names =
        user !== undefined && limit < bytes.length ? this.#recall(window, user) : this.#namesIn(window);
      for (const { field, end } of names) {
        const nameEnd = offset + end;
        if (nameEnd > Math.max(start, readUntil) && nameEnd <= limit) {
          lastNameEnd = nameEnd;
          readUntil = yield* stringsAfter(bytes, nameEnd, field);
        }
        yield undefined;
      }
      yield undefined;
    }
    return Math.max(0, (readUntil < bytes.length ? bytes.length : lastNameEnd) - OVERLAP_BYTES);
  }

  #recall(window: Buffer, user: string): readonly Name[] {
    const key = hashString(user + window.toString('latin1', window.length - SAMPLE_BYTES));
    const cached = this.#known.get(key);
    const isKnown = cached?.user === user && cached.digest.matches(window);
    const known = isKnown ? cached : { user, digest: new Digest(window), names: this.#namesIn(window) };
    this.#known.setNewest(key, known);
    return known.names;
  }

  #namesIn(window: Buffer): Name[] {
    return Array.from(window.toString('latin1').matchAll(this.#nameEnd), ({ 1: name = '', index }) => ({
      field: detached(decode(name)),
      end: index + 1,
    }));
  }
}

/** Yields the strings of the field whose name ends at `nameEnd`, and returns the offset after the last one. */
function* stringsAfter(bytes: Buffer, nameEnd: number, field: string): Generator<FoundValue, number> {
  const colon = spaceEnd(bytes, nameEnd, bytes.length);
  if (bytes[colon] !== COLON) return colon;
  let at = spaceEnd(bytes, colon + 1, bytes.length);
  if (bytes[at] !== QUOTE && bytes.toString('latin1', at, at + TRUE.length) === TRUE)
    yield [field, { id: '', from: at, to: at + TRUE.length }];
  const isList = bytes[at] === OPEN_ARRAY;
  do {
    const from = isList ? nextInList(bytes, at) : at;
    if (bytes[from] !== QUOTE) return from;
    const to = stringEnd(bytes, from + 1, bytes.length) + 1;
    if (to >= MALFORMED) return bytes.length;
    yield [field, { id: decode(bytes.toString('latin1', from + 1, to - 1)), from, to }];
    at = to;
  } while (isList);
  return at;
}

/** The offset of the next quote in a list, or of the list's end. */
function nextInList(bytes: Buffer, start: number): number {
  let at = start;
  while (at < bytes.length && bytes[at] !== QUOTE && !ENDS_LIST.has(bytes[at] ?? 0)) at += 1;
  return at;
}

function decode(text: string): string {
  return text.includes('\\') ? String(parseJsonText(`"${text}"`)) : text;
}
