// Finds the offset of each value in a configuration file, so that a value can be replaced without changing the rest of
// the file. Supports TOML and JSON with comments. The two formats differ in their tokens, and TOML also has table
// headers.

import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { toPlainLines } from '../../lib/runtime/text-file.ts';

export type ConfigFormat = 'json' | 'toml';

export type ConfigValue = {
  /** The keys and list indexes from the root to this value. */
  readonly path: readonly string[];
  /** Offsets in the text: the start of the key (or of the value, in a list), the start of the value, and its end. */
  readonly keyStart: number;
  readonly start: number;
  readonly end: number;
  /** Whether the value is inside braces or brackets, and not on a line of a TOML table. */
  readonly isInline: boolean;
  /** The content of a string; undefined for other values. */
  readonly text: string | undefined;
};

const QUOTED = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"/y;

const TOKENS = {
  json: {
    space: /(?:\s+|\/\/[^\r\n]*|\/\*.*?\*\/)*/sy,
    key: QUOTED,
    assign: ':',
    string: QUOTED,
    other: /true|false|null|-?\d[\d.eE+-]*/y,
  },
  toml: {
    space: /(?:\s+|#[^\r\n]*)*/y,
    key: new RegExp(`${QUOTED.source}|'[^'\\n]*'|[\\w-]+`, 'y'),
    assign: '=',
    string: new RegExp(`"""(?:[^\\\\]|\\\\.)*?"{3,5}|'''.*?'{3,5}|${QUOTED.source}|'[^'\\n]*'`, 'sy'),
    other: /[\w:.+-]+(?: \d\d:[\w:.+-]+)?/y,
  },
} as const;

const MAX_DEPTH = 64;

/**
 * Parses all values, innermost first.
 *
 * @throws Problem (INVALID) on a syntax error. The message names the line but does not quote it, because these files
 * contain API keys.
 */
export function readConfigValues(text: string, format: ConfigFormat): readonly ConfigValue[] {
  return new ValueReader(text, format).read();
}

class ValueReader {
  readonly #text: string;
  readonly #format: ConfigFormat;
  readonly #values: ConfigValue[] = [];
  #at = 0;

  constructor(text: string, format: ConfigFormat) {
    this.#text = text;
    this.#format = format;
  }

  read(): readonly ConfigValue[] {
    if (this.#format === 'json') this.#value([], this.#next(), true);
    else this.#tables();
    return this.#next() < this.#text.length ? this.#fail('the end of the file') : this.#values;
  }

  #tables(): void {
    let table: readonly string[] = [];
    while (this.#next() < this.#text.length) {
      if (this.#accept('[')) {
        const isList = this.#accept('[');
        table = isList ? [...this.#key(), String(this.#at)] : this.#key();
        this.#expect(isList ? ']]' : ']');
      } else this.#member(table, false);
    }
  }

  #member(parent: readonly string[], isInline: boolean): void {
    const keyStart = this.#next();
    const path = [...parent, ...this.#key()];
    this.#expect(TOKENS[this.#format].assign);
    this.#value(path, keyStart, isInline);
  }

  #key(): string[] {
    const parts: string[] = [];
    do parts.push(unquote(this.#token('key') ?? this.#fail('a key')));
    while (this.#format === 'toml' && this.#accept('.'));
    return parts;
  }

  #value(path: readonly string[], keyStart: number, isInline: boolean): void {
    if (path.length > MAX_DEPTH) this.#fail(`at most ${MAX_DEPTH} levels`);
    const start = this.#next();
    const literal = this.#token('string');
    if (literal === undefined) {
      if (this.#accept('{')) this.#elements('}', () => this.#member(path, true));
      else if (this.#accept('['))
        this.#elements(']', (index) => this.#value([...path, String(index)], this.#next(), true));
      else if (this.#token('other') === undefined) this.#fail('a value');
    }
    this.#values.push({ path, keyStart, start, end: this.#at, isInline, text: literal && unquote(literal) });
  }

  #elements(closer: string, read: (index: number) => void): void {
    for (let index = 0; !this.#accept(closer); index++) {
      read(index);
      if (this.#accept(closer)) return;
      this.#expect(',');
    }
  }

  /** Skips white space and comments, and returns the offset after them. */
  #next(): number {
    this.#match(TOKENS[this.#format].space);
    return this.#at;
  }

  #token(kind: 'key' | 'string' | 'other'): string | undefined {
    this.#next();
    return this.#match(TOKENS[this.#format][kind]);
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #accept(mark: string): boolean {
    const isNext = this.#text.startsWith(mark, this.#next());
    if (isNext) this.#at += mark.length;
    return isNext;
  }

  #expect(mark: string): void {
    if (!this.#accept(mark)) this.#fail(`"${mark}"`);
  }

  #fail(expected: string): never {
    const line = this.#text.slice(0, this.#at).split(/\r\n?|\n/).length;
    throw new Problem(
      'INVALID',
      `line ${line} is not valid ${this.#format.toUpperCase()}: expected ${expected}${oddCharacterHint(toPlainLines(this.#text))}`,
    );
  }
}

/**
 * Decodes a string literal. TOML-only escapes are not decoded. That is sufficient, because the result is only used for
 * comparisons, and edits copy the original literal.
 */
function unquote(literal: string): string {
  try {
    if (literal.startsWith('"')) return String(JSON.parse(literal));
  } catch {
    // Not valid JSON: the literal is a multi-line string or has a TOML-only escape.
  }
  return literal.replace(/^("""|'''|"|')(.*)\1$/s, '$2');
}
