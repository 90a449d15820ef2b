// Splits JavaScript into tokens, just enough to distinguish code from strings and comments. Nothing is run.

/**
 * A JavaScript token. For a string, `text` is its value. `other` is punctuation, a regular expression, or a piece of a
 * template with substitutions. The first piece is `${`, the last is a backtick, and each one between them is a comma.
 */
export type Token = {
  readonly kind: 'word' | 'number' | 'string' | 'other';
  readonly text: string;
  readonly startsLine?: true;
};

/** The text of a token; empty for a string, or without a token. */
export function codeOf(token: Token | undefined): string {
  return token === undefined || token.kind === 'string' ? '' : token.text;
}

const BLANK = /\s+|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)/y;
const WORD = /[A-Za-z_$][\w$]*/y;
const NUMBER = /0[box][\da-f_]+|\d[\d_]*(?:\.\d*)?(?:e[+-]?\d+)?/iy;
const FLAGS = /[dgimsuvy]+\b/y;
const PUNCTUATION = /\?\.|\+\+|--|\.\.\.|./sy;
const ESCAPE =
  /\\(?:x([\da-fA-F]{2})|u([\da-fA-F]{4})|u\{0*((?:10|[\da-fA-F])?[\da-fA-F]{1,4})\}|(\r\n|.))/gs;
const ESCAPED: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  b: '\b',
  f: '\f',
  v: '\v',
  0: '\0',
  '\n': '',
  '\r': '',
  '\r\n': '',
  '\u2028': '',
  '\u2029': '',
};

/** After these tokens a slash starts a regular expression; otherwise it is division. */
const BEFORE_PATTERN = /^(?:[(,=:[!&|?{;>]|\$\{|return)$/;

/** Tokenizes the source in linear time. An unclosed token extends to the end. Never throws. */
export function tokensOf(source: string): readonly Token[] {
  return new Tokenizer(source).read();
}

class Tokenizer {
  readonly #source: string;
  readonly #tokens: Token[] = [];
  readonly #openBraces: ('{' | '${')[] = [];
  #at = 0;

  constructor(source: string) {
    this.#source = source;
  }

  read(): readonly Token[] {
    let startsLine = false;
    while (this.#at < this.#source.length) {
      const blank = this.#consume(BLANK);
      if (blank === '')
        this.#tokens.push(startsLine ? { ...this.#readToken(), startsLine } : this.#readToken());
      startsLine = blank !== '' && (startsLine || blank.includes('\n'));
    }
    return this.#tokens;
  }

  #consume(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const text = pattern.exec(this.#source)?.[0] ?? '';
    this.#at += text.length;
    return text;
  }

  #readToken(): Token {
    const word = this.#consume(WORD);
    if (word !== '') return { kind: 'word', text: word };
    const number = this.#consume(NUMBER);
    if (number !== '') return { kind: 'number', text: number.replaceAll('_', '') };
    const text = this.#consume(PUNCTUATION);
    if (text === '"' || text === "'") return toStringToken(this.#readThrough([text, '\n']).raw);
    if (text === '`') return this.#readTemplate(true);
    if (text === '}' && this.#openBraces.pop() === '${') return this.#readTemplate(false);
    if (text === '{') this.#openBraces.push(text);
    if (text === '/') this.#skipPattern();
    return { kind: 'other', text };
  }

  #readTemplate(isFirstPiece: boolean): Token {
    const { raw, end } = this.#readThrough(['`', '${']);
    if (end === '${') this.#openBraces.push(end);
    return isFirstPiece && end === '`'
      ? toStringToken(raw.replaceAll(/\r\n?/g, '\n'))
      : { kind: 'other', text: !isFirstPiece && end === '${' ? ',' : end };
  }

  #skipPattern(): void {
    const before = this.#tokens.at(-1);
    if (before?.kind === 'string' || !BEFORE_PATTERN.test(before?.text ?? ';')) return;
    while (this.#readThrough(['/', '[', '\n']).end === '[') this.#readThrough([']', '\n']);
    this.#consume(FLAGS);
  }

  /** Reads up to and including the first unescaped character in `ends`. */
  #readThrough(ends: readonly string[]): { readonly raw: string; readonly end: string } {
    const source = this.#source;
    const start = this.#at;
    const isHere = (end: string): boolean => source.startsWith(end, this.#at);
    while (this.#at < source.length && !ends.some(isHere)) this.#at += source[this.#at] === '\\' ? 2 : 1;
    const found = { raw: source.slice(start, this.#at), end: ends.find(isHere) ?? '' };
    this.#at += found.end.length;
    return found;
  }
}

function toStringToken(raw: string): Token {
  const text = raw.replaceAll(ESCAPE, (_, ...[byte, unit, point, character = '']: (string | undefined)[]) => {
    const hex = byte ?? unit ?? point;
    return hex === undefined
      ? (ESCAPED[character] ?? character)
      : String.fromCodePoint(Number.parseInt(hex, 16));
  });
  return { kind: 'string', text };
}
