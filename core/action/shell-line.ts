// Parses a line of a POSIX shell into its commands. Nothing is expanded: `$X` stays `$X`.
// A test compares it with the library unbash, which does not ship because some lines take it quadratic time.

import { type FlowNode, isKeyword, junctionOf, type OpenNode, ShellFlow } from './shell-flow.ts';

/** A simple command. */
export type ShellCommand = FlowNode & {
  /** The files that the command's output is redirected to. */
  readonly outputs: readonly string[];
  /** Those `outputs` that are replaced, not appended to. */
  readonly replaced?: readonly string[];
  /** The files that the command's input is redirected from. */
  readonly sources: readonly string[];
  /** True inside a command substitution or a process substitution. */
  readonly isSubstituted?: boolean;
  /** True if `&&` follows, so that the next command runs only if this one succeeds. */
  readonly isChained?: boolean;
};

/** A command that is still being read. */
type Draft = ShellCommand &
  OpenNode & { isChained?: boolean } & Record<
    'words' | 'inputs' | 'outputs' | 'replaced' | 'sources',
    string[]
  >;

/** Maximum nesting depth of parentheses and substitutions. */
const MAX_DEPTH = 16;

const REDIRECTION = /\d{0,2}(<<<|<<-?|[<>]&|>\||&?>>?|<)(?!\()[ \t]*/y;
/** Matches the simple patterns of a `case` branch, including the closing parenthesis. */
const PATTERNS = /\s*(?![\s|]|esac\b)(?:[\w*?./=| -]|"[\w. -]{0,64}"|'[\w. -]{0,64}'){1,200}\)/y;
/** Matches the pattern after `=~`, up to the first quote or command substitution. */
const REGULAR_EXPRESSION = /[ \t]+(?:[^\s'"`$;&<>\\]|\\[^\s]|\$(?!\()){1,200}/y;
/** Matches an arithmetic expansion without command substitutions. */
const ARITHMETIC = /\$\(\((?:[\w +*/%<>=-]|\$\w){0,200}\)\)/y;
/** Matches the start of a command substitution in braces, which ksh and Bash 5.3 have. */
const BRACED_COMMANDS = /\$\{[\s|]/y;
const WORD_ENDS = ' \t\r\n;&|()<>';

type HereDocument = {
  readonly end: string;
  /** Whether tabs may precede the end marker. */
  readonly isIndented: boolean;
  /** Whether substitutions in the text run. They do unless the marker is quoted. */
  readonly isExpanded: boolean;
  readonly command: Draft;
};

/**
 * Returns all commands in the line, including those in substitutions. Returns undefined if they are nested too deeply,
 * or if a quote or substitution has no end. Runs in linear time and never throws.
 */
export function readShellLine(line: string): ShellCommand[] | undefined {
  return new ShellReader(line, [], 0).read();
}

function endsCaseHead(words: readonly string[]): boolean {
  if (words.at(-1) !== 'in' || words.at(-3) !== 'case') return false;
  return words.length <= MAX_DEPTH && words.slice(0, -3).every(isKeyword);
}

class ShellReader {
  readonly #line: string;
  readonly #commands: ShellCommand[];
  /** Here-documents whose text begins after the next line break. */
  readonly #documents: HereDocument[] = [];
  #flow = new ShellFlow(junctionOf([]));
  /** The outputs of the substitutions in the command that is being read. */
  #substituted: FlowNode[] = [];
  #at = 0;
  #depth: number;
  #substitutions = 0;
  #hasFailed = false;

  /** Appends to `commands`. `depth` is the nesting depth of the text in the whole line. */
  constructor(line: string, commands: ShellCommand[], depth: number) {
    this.#line = line;
    this.#commands = commands;
    this.#depth = depth;
  }

  read(): ShellCommand[] | undefined {
    this.#readCommands('', this.#flow.input);
    return this.#hasFailed ? undefined : this.#commands;
  }

  /** The next character, or '' at the end of the input. */
  get #next(): string {
    return this.#hasFailed ? '' : this.#line.charAt(this.#at);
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

  /** Reads up to `closer`. `input` is what these commands read. */
  #readCommands(closer: string, input: FlowNode): ShellFlow {
    const [outerFlow, outerSubstituted] = [this.#flow, this.#substituted];
    const flow = new ShellFlow(input);
    this.#flow = flow;
    this.#depth += 1;
    this.#hasFailed ||= this.#depth > MAX_DEPTH;
    while (this.#next !== '' && this.#next !== closer) {
      flow.add(this.#readCommand(closer));
      if (this.#skip('||')) continue;
      if (this.#skip('|&') || this.#skip('|')) flow.pipe();
      else if (this.#next !== closer) this.#readSeparator();
    }
    this.#hasFailed ||= this.#next !== closer;
    this.#at += 1;
    this.#depth -= 1;
    this.#flow = outerFlow;
    this.#substituted = outerSubstituted;
    return flow;
  }

  #readCommand(closer: string): Draft {
    const isSubstituted = this.#substitutions > 0;
    const command: Draft = {
      words: [],
      inputs: [],
      outputs: [],
      replaced: [],
      sources: [],
      feeders: [],
      isPiped: false,
      isSubstituted,
    };
    this.#substituted = command.feeders;
    for (;;) {
      if (
        this.#skipBlank() ||
        this.#readRedirection(command, closer) ||
        this.#readProcessSubstitution(command)
      )
        continue;
      if (this.#next === '#' || this.#isWordOver(closer)) break;
      this.#addWord(command, this.#readWord(closer));
    }
    // A redirection may stand alone, as after a subshell.
    const hasRedirection = command.outputs.length > 0 || command.sources.length > 0;
    command.isChained = this.#line.startsWith('&&', this.#at);
    if (command.words.length > 0 || hasRedirection) this.#commands.push(command);
    return command;
  }

  #skipBlank(): boolean {
    return this.#skip(' ') || this.#skip('\t') || this.#skip('\\\n');
  }

  #readProcessSubstitution(command: Draft): boolean {
    if (this.#skip('<(')) this.#readSubstituted(')');
    else if (this.#skip('>(')) this.#readSubstituted(')', junctionOf([command], true));
    else return false;
    // Without words, this is the target of a subshell's redirection.
    if (command.words.length > 0) command.words.push('$');
    return true;
  }

  #addWord({ words }: Draft, word: string): void {
    words.push(word.endsWith('=') ? word + this.#readArray() : word);
    if (word === '=~' && words.at(-3) === '[[') this.#skipMatch(REGULAR_EXPRESSION);
    // With a brace in place of `case ... in` and its patterns, the next word starts the branch's first command.
    if (endsCaseHead(words) && this.#skipPatterns()) words.splice(-3, 3, '{');
  }

  /** Returns the elements of an array literal such as `tools=(rm ls)`, which are not a command. */
  #readArray(): string {
    if (!this.#skip('(')) return '';
    const elements: string[] = [];
    while (this.#next !== '' && !this.#skip(')')) {
      if (this.#next === '#') this.#readThrough('\n');
      else if (this.#isWordOver(')')) this.#at += 1;
      else elements.push(this.#readWord(')'));
    }
    return elements.join(' ');
  }

  #skipPatterns(): boolean {
    return this.#documents.length === 0 && this.#skipMatch(PATTERNS);
  }

  #readSeparator(): void {
    if (this.#skip('(')) this.#flow.addSubshell(this.#readParentheses(this.#flow.input));
    else if (this.#skip(';;')) this.#skipPatterns();
    else if (this.#next === '#' || this.#next === '\n') {
      this.#readThrough('\n');
      for (const document of this.#documents.splice(0)) this.#readDocument(document);
    } else this.#at += 1;
  }

  #readParentheses(input: FlowNode): ShellFlow {
    const isArithmetic = this.#next === '(';
    const awaited = this.#documents.length;
    const flow = this.#readCommands(')', input);
    // The `<<` in `((1 << 2))` does not start a here-document.
    if (isArithmetic) this.#documents.splice(awaited);
    return flow;
  }

  #readRedirection(command: Draft, closer: string): boolean {
    REDIRECTION.lastIndex = this.#at;
    const operator = REDIRECTION.exec(this.#line)?.[1];
    if (operator === undefined) return false;
    this.#at = REDIRECTION.lastIndex;
    const start = this.#at;
    const word = this.#readWord(closer);
    if (operator === '<<<') command.inputs.push(word);
    else if (operator.startsWith('<<')) {
      const isExpanded = !/['"\\]/.test(this.#line.slice(start, this.#at));
      this.#documents.push({ end: word, isIndented: operator === '<<-', isExpanded, command });
    } else if (!operator.endsWith('&') || !/^(?:\d+|-)$/.test(word))
      (operator.startsWith('<') ? command.sources : command.outputs).push(word);
    if (operator === '>') command.replaced.push(word);
    return true;
  }

  #readDocument({ end, isIndented, isExpanded, command }: HereDocument): void {
    const lines: string[] = [];
    // No line equals a delimiter of several lines, and comparing it at each line would take quadratic time.
    const isSingleLine = !end.includes('\n');
    while (this.#next !== '') {
      while (isIndented && this.#next === '\t') this.#at += 1;
      if (isSingleLine && this.#skipBeforeParenthesis(end)) break;
      const line = this.#readThrough('\n');
      if (line === end || line === `${end}\r`) break;
      lines.push(line);
    }
    const text = lines.join('\n');
    command.inputs.push(text);
    if (isExpanded && /`|\$\(/.test(text)) this.#readExpansions(text, command.feeders);
  }

  /** Bash allows the closing parenthesis of a substitution directly after the delimiter of a here-document. */
  #skipBeforeParenthesis(end: string): boolean {
    return this.#depth > 1 && this.#line.startsWith(')', this.#at + end.length) && this.#skip(end);
  }

  /** Reads the substitutions in a text, and appends their outputs to `substituted`. */
  #readExpansions(text: string, substituted: FlowNode[]): void {
    const reader = new ShellReader(text, this.#commands, this.#depth);
    reader.#substituted = substituted;
    while (reader.#next !== '') reader.#readInDoubleQuotes();
    this.#hasFailed ||= reader.#hasFailed;
  }

  #isWordOver(closer: string): boolean {
    return this.#next === '' || this.#next === closer || WORD_ENDS.includes(this.#next);
  }

  #readWord(closer: string): string {
    let word = '';
    while (!this.#isWordOver(closer)) word += this.#readUnquoted();
    return word;
  }

  /** Reads one piece of a word. */
  #readUnquoted(): string {
    if (this.#skip("'")) return this.#readSingleQuoted();
    if (this.#skip("$'")) return this.#readQuoted("'");
    if (this.#skip('"')) return this.#readQuoted('"');
    return this.#readSubstitution() ?? this.#readParameter(false) ?? this.#readCharacter();
  }

  #readSingleQuoted(): string {
    const text = this.#readThrough("'");
    this.#hasFailed ||= this.#at > this.#line.length;
    return text;
  }

  #readQuoted(quote: '"' | "'"): string {
    let text = '';
    while (this.#next !== '' && this.#next !== quote)
      text += quote === '"' ? this.#readInDoubleQuotes() : this.#readCharacter();
    this.#hasFailed ||= !this.#skip(quote);
    return text;
  }

  /** A backslash is kept literally unless it precedes a character that is special in double quotes. */
  #readInDoubleQuotes(): string {
    if (!'$`"\\\n'.includes(this.#line.charAt(this.#at + 1)) && this.#skip('\\')) return '\\';
    return this.#readSubstitution() ?? this.#readParameter(true) ?? this.#readCharacter();
  }

  /**
   * Consumes a substitution and returns `$` as a placeholder for its output. Returns undefined if no substitution
   * starts here.
   */
  #readSubstitution(): string | undefined {
    if (this.#next === '$' && this.#skipMatch(ARITHMETIC)) return '$';
    if (this.#skip('`')) this.#readSubstituted('`');
    else if (this.#skip('$(')) this.#readSubstituted(')');
    else if (this.#next === '$' && this.#skipMatch(BRACED_COMMANDS)) this.#readSubstituted('}');
    else return undefined;
    return '$';
  }

  #readSubstituted(closer: string, input = this.#flow.input): void {
    this.#substitutions += 1;
    const flow = closer === ')' ? this.#readParentheses(input) : this.#readCommands(closer, input);
    this.#substituted.push(flow.end());
    this.#substitutions -= 1;
  }

  /**
   * Returns the parameter expansion that starts here, or undefined. It is one piece of a word, whatever blanks, quotes or
   * operators it contains (POSIX shell, 2.6.2).
   */
  #readParameter(isQuoted: boolean): string | undefined {
    if (this.#skip('$$')) return '$$';
    if (!this.#skip('${')) return undefined;
    this.#depth += 1;
    this.#hasFailed ||= this.#depth > MAX_DEPTH;
    let text = '${';
    while (this.#next !== '' && this.#next !== '}')
      text += isQuoted ? this.#readInQuotedParameter() : this.#readInParameter();
    this.#hasFailed ||= !this.#skip('}');
    this.#depth -= 1;
    return `${text}}`;
  }

  #readInParameter(): string {
    if (!this.#skip('<(') && !this.#skip('>(')) return this.#readUnquoted();
    this.#readSubstituted(')');
    return '$';
  }

  /** Here, single quotes do not prevent a substitution. Only some shells let them hide the end of the expansion. */
  #readInQuotedParameter(): string {
    if (this.#skip('"')) return this.#readQuoted('"');
    if (!this.#skip("'"))
      return this.#readSubstitution() ?? this.#readParameter(true) ?? this.#readCharacter();
    const text = this.#readSingleQuoted();
    this.#hasFailed ||= /["}]/.test(text);
    this.#readExpansions(text, this.#substituted);
    return text;
  }

  #readCharacter(): string {
    if (this.#skip('\\\n')) return '';
    this.#skip('\\');
    return this.#line.charAt(this.#at++);
  }
}
