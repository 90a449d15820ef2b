// Parses a line of a POSIX shell into its commands. Nothing is expanded: `$X` stays `$X`.

/** A simple command. */
export type ShellCommand = {
  /** The command's words, with quotes and redirections removed. */
  readonly words: string[];
  /** The command's here-documents and here-strings. */
  readonly inputs: string[];
};

/** Maximum nesting depth of parentheses and substitutions. */
const MAX_DEPTH = 16;

const REDIRECTION = /\d{0,2}(<<<|<<-?|[<>]&|>\||&?>>?|<)(?!\()[ \t]*/y;
/** Matches the simple patterns of a `case` branch, including the closing parenthesis. */
const PATTERNS = /\s*(?![\s|]|esac\b)(?:[\w*?./=| -]|"[\w. -]{0,64}"|'[\w. -]{0,64}'){1,200}\)/y;
/** Matches the pattern after `=~`, up to the first quote or command substitution. */
const REGULAR_EXPRESSION = /[ \t]+(?:[^\s'"`$;&<>\\]|\\[^\s]|\$(?!\()){1,200}/y;
/** Matches an arithmetic expansion without command substitutions. */
const ARITHMETIC = /\$\(\((?:[\w +*/%<>=-]|\$\w){0,200}\)\)/y;
const WORD_ENDS = ' \t\r\n;&|()<>';

/** `isIndented`: tabs may precede the end marker. */
type HereDocument = { readonly end: string; readonly isIndented: boolean; readonly command: ShellCommand };

/**
 * Returns all commands in the line, including those in substitutions, or undefined if they are nested too deeply. Runs
 * in linear time and never throws.
 */
export function readShellLine(line: string): ShellCommand[] | undefined {
  return new ShellReader(line).read();
}

class ShellReader {
  readonly #line: string;
  readonly #commands: ShellCommand[] = [];
  /** Here-documents whose text begins after the next line break. */
  readonly #documents: HereDocument[] = [];
  #at = 0;
  #depth = 0;
  #isTooDeep = false;

  constructor(line: string) {
    this.#line = line;
  }

  read(): ShellCommand[] | undefined {
    this.#readCommands('');
    return this.#isTooDeep ? undefined : this.#commands;
  }

  /** The next character, or '' at the end of the input. */
  get #next(): string {
    return this.#isTooDeep ? '' : this.#line.charAt(this.#at);
  }

  #skip(text: string): boolean {
    const isThere = this.#line.startsWith(text, this.#at);
    if (isThere) this.#at += text.length;
    return isThere;
  }

  #skipMatch(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    const isThere = pattern.test(this.#line);
    if (isThere) this.#at = pattern.lastIndex;
    return isThere;
  }

  /** Returns the text before `end` and advances past `end`. Returns the remaining input if `end` is not found. */
  #readThrough(end: string): string {
    const found = this.#line.indexOf(end, this.#at);
    const text = this.#line.slice(this.#at, found < 0 ? undefined : found);
    this.#at += text.length + end.length;
    return text;
  }

  #readCommands(closer: string): void {
    this.#depth += 1;
    this.#isTooDeep ||= this.#depth > MAX_DEPTH;
    while (this.#next !== '' && this.#next !== closer) {
      this.#readCommand(closer);
      if (this.#next !== closer) this.#readSeparator();
    }
    this.#at += 1;
    this.#depth -= 1;
  }

  #readCommand(closer: string): void {
    const command: ShellCommand = { words: [], inputs: [] };
    for (;;) {
      if (this.#skip(' ') || this.#skip('\t') || this.#skip('\\\n')) continue;
      if (this.#readRedirection(command, closer)) continue;
      if (this.#next === '#' || this.#isWordOver(closer)) break;
      this.#addWord(command, this.#readWord(closer));
    }
    if (command.words.length > 0) this.#commands.push(command);
  }

  #addWord({ words }: ShellCommand, word: string): void {
    words.push(word);
    if (word.endsWith('=')) this.#readArray();
    if (word === '=~' && words.at(-3) === '[[') this.#skipMatch(REGULAR_EXPRESSION);
    // Skip the patterns after `case ... in`, so that the next word starts the branch's first command.
    if (word === 'in' && words[0] === 'case' && this.#skipPatterns()) words.length = 0;
  }

  /** Reads an array literal such as `tools=(rm ls)`, whose elements are not a command. */
  #readArray(): void {
    if (!this.#skip('(')) return;
    while (this.#next !== '' && !this.#skip(')')) {
      if (this.#next === '#') this.#readThrough('\n');
      else if (this.#isWordOver(')')) this.#at += 1;
      else this.#readWord(')');
    }
  }

  #skipPatterns(): boolean {
    return this.#documents.length === 0 && this.#skipMatch(PATTERNS);
  }

  #readSeparator(): void {
    if (this.#skip('(')) this.#readParentheses();
    else if (this.#skip(';;')) this.#skipPatterns();
    else if (this.#next === '#' || this.#next === '\n') {
      this.#readThrough('\n');
      for (const document of this.#documents.splice(0)) this.#readDocument(document);
    } else this.#at += 1;
  }

  #readParentheses(): void {
    const isArithmetic = this.#next === '(';
    const awaited = this.#documents.length;
    this.#readCommands(')');
    // The `<<` in `((1 << 2))` does not start a here-document.
    if (isArithmetic) this.#documents.splice(awaited);
  }

  #readRedirection(command: ShellCommand, closer: string): boolean {
    REDIRECTION.lastIndex = this.#at;
    const operator = REDIRECTION.exec(this.#line)?.[1];
    if (operator === undefined) return false;
    this.#at = REDIRECTION.lastIndex;
    const word = this.#readWord(closer);
    if (operator === '<<<') command.inputs.push(word);
    else if (operator.startsWith('<<'))
      this.#documents.push({ end: word, isIndented: operator === '<<-', command });
    return true;
  }

  #readDocument({ end, isIndented, command }: HereDocument): void {
    const lines: string[] = [];
    while (this.#next !== '') {
      while (isIndented && this.#next === '\t') this.#at += 1;
      // Bash allows the closing parenthesis of a substitution directly after the delimiter.
      if (this.#depth > 1 && this.#line.startsWith(')', this.#at + end.length) && this.#skip(end)) break;
      const line = this.#readThrough('\n');
      if (line === end || line === `${end}\r`) break;
      lines.push(line);
    }
    command.inputs.push(lines.join('\n'));
  }

  #isWordOver(closer: string): boolean {
    return this.#next === '' || this.#next === closer || WORD_ENDS.includes(this.#next);
  }

  #readWord(closer: string): string {
    let word = '';
    while (!this.#isWordOver(closer)) {
      if (this.#skip("'")) word += this.#readThrough("'");
      else if (this.#skip("$'")) word += this.#readQuoted("'");
      else if (this.#skip('"')) word += this.#readQuoted('"');
      else word += this.#readSubstitution() ?? this.#readCharacter();
    }
    return word;
  }

  #readQuoted(quote: '"' | "'"): string {
    let text = '';
    while (this.#next !== '' && !this.#skip(quote))
      text += quote === '"' ? this.#readInDoubleQuotes() : this.#readCharacter();
    return text;
  }

  /** A backslash is kept literally unless it precedes a character that is special in double quotes. */
  #readInDoubleQuotes(): string {
    if (!'$`"\\\n'.includes(this.#line.charAt(this.#at + 1)) && this.#skip('\\')) return '\\';
    return this.#readSubstitution() ?? this.#readCharacter();
  }

  /**
   * Consumes a substitution and returns `$` as a placeholder for its output. Returns undefined if no substitution
   * starts here.
   */
  #readSubstitution(): string | undefined {
    if (this.#next === '$' && this.#skipMatch(ARITHMETIC)) return '$';
    if (this.#skip('$(')) this.#readParentheses();
    else if (this.#skip('`')) this.#readCommands('`');
    else return undefined;
    return '$';
  }

  #readCharacter(): string {
    if (this.#skip('\\\n')) return '';
    this.#skip('\\');
    return this.#line.charAt(this.#at++);
  }
}
