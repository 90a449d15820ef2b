// Finds the parts of a JavaScript program that may run more than once: loops, functions and classes. Where the tokens
// leave the end of such a part in doubt, it extends further.

import { codeOf, type Token } from './program-tokens.ts';

/** The state between a pair of brackets. */
type Scope = {
  /** Whether everything between the brackets may repeat. */
  isRepeated: boolean;
  /** Whether the rest of the current statement may repeat, as after `for`. */
  inStatement: boolean;
  /** Whether the rest of the current expression may repeat, as after a function's parameters. */
  inExpression: boolean;
  /** Set in the header of a `for` loop that starts only once, until its first semicolon. */
  inLoopStart: boolean;
};

const OPENER = /^(?:[([{]|\$\{)$/;
const CLOSER = /^[)\]}`]$/;
const REPEATING_STATEMENT = /^(?:for|while|do|function|class)$/;
/** Keywords whose parentheses are followed by a statement. */
const HEADER = /^(?:if|for|while|switch|catch|with)$/;
/** Words that cannot start a statement, so they continue the previous one. */
const CONTINUATION = /^(?:else|catch|finally|in|instanceof|extends|as|satisfies)$/;
/** Words that cannot end a statement. */
const UNFINISHED =
  /^(?:await|class|const|delete|do|else|extends|for|function|in|instanceof|let|new|typeof|var|void)$/;

/**
 * Returns for each token whether it may run more than once. If the brackets do not match, every token may. Takes linear
 * time, and never throws.
 */
export function findRepeats(tokens: readonly Token[]): readonly boolean[] {
  const partners = pairBrackets(tokens);
  return partners === undefined ? tokens.map(() => true) : new RepeatFinder(tokens, partners).find();
}

/** Maps the position of each bracket to that of its partner. Returns undefined if one has none. */
function pairBrackets(tokens: readonly Token[]): ReadonlyMap<number, number> | undefined {
  const partners = new Map<number, number>();
  const open: number[] = [];
  for (const [at, token] of tokens.entries()) {
    if (OPENER.test(codeOf(token))) open.push(at);
    if (!CLOSER.test(codeOf(token))) continue;
    const start = open.pop();
    if (start === undefined) return undefined;
    partners.set(start, at).set(at, start);
  }
  return open.length === 0 ? partners : undefined;
}

function createScope(isRepeated: boolean, inLoopStart = false): Scope {
  return { isRepeated, inLoopStart, inStatement: false, inExpression: false };
}

class RepeatFinder {
  readonly #tokens: readonly Token[];
  readonly #partners: ReadonlyMap<number, number>;
  readonly #outer: Scope[] = [];
  #scope = createScope(false);
  /** Whether the latest loop is itself in a part that may repeat. */
  #isLoopNested = false;

  constructor(tokens: readonly Token[], partners: ReadonlyMap<number, number>) {
    this.#tokens = tokens;
    this.#partners = partners;
  }

  find(): boolean[] {
    return this.#tokens.map((_, at) => {
      this.#endParts(at);
      this.#beginParts(at);
      this.#followBrackets(at);
      return this.#mayRepeat;
    });
  }

  get #mayRepeat(): boolean {
    const { isRepeated, inStatement, inExpression } = this.#scope;
    return isRepeated || inStatement || inExpression;
  }

  #endParts(at: number): void {
    const scope = this.#scope;
    const code = this.#code(at);
    if (this.#startsStatement(at)) scope.inStatement = scope.inExpression = false;
    if (code === ',') scope.inExpression = false;
    if (!scope.inLoopStart) return;
    // The list after `of` is evaluated once, unlike the condition after a semicolon.
    if (code === 'of' || code === 'in') scope.isRepeated = false;
    if (code === ';') this.#scope = createScope(true);
  }

  #beginParts(at: number): void {
    if (REPEATING_STATEMENT.test(this.#keyword(at))) {
      this.#isLoopNested = this.#mayRepeat;
      this.#scope.inStatement = true;
    } else if (this.#startsParameters(at) && !this.#isCalledInPlace(at)) this.#scope.inExpression = true;
  }

  #followBrackets(at: number): void {
    const partner = this.#partners.get(at) ?? at;
    if (partner < at) this.#scope = this.#outer.pop() ?? this.#scope;
    if (partner <= at) return;
    this.#outer.push(this.#scope);
    this.#scope = createScope(this.#mayRepeat, this.#keywordBefore(at) === 'for' && !this.#isLoopNested);
  }

  /** Whether a statement certainly starts here, with or without a semicolon before it. */
  #startsStatement(at: number): boolean {
    const [before, token] = [this.#tokens[at - 1], this.#tokens[at]];
    const last = codeOf(before);
    if (CONTINUATION.test(codeOf(token))) return false;
    if (last === ';') return true;
    if (token?.kind !== 'word') return false;
    if (last === '}') return true;
    if (!token.startsLine) return false;
    if (last === ')') return !HEADER.test(this.#keywordBefore(this.#partners.get(at - 1) ?? 0));
    return before?.kind === 'other' ? CLOSER.test(last) : !UNFINISHED.test(this.#keyword(at - 1));
  }

  /** Whether the parameters of an arrow function or of a method start here. */
  #startsParameters(at: number): boolean {
    if (this.#code(at) !== '(') return this.#code(at) !== ')' && this.#isArrow(at + 1);
    const after = (this.#partners.get(at) ?? at) + 1;
    return this.#isArrow(after) || (this.#code(after) === '{' && !HEADER.test(this.#keywordBefore(at)));
  }

  /** Whether these are the parameters in `(async () => { ... })()`, which runs once. */
  #isCalledInPlace(at: number): boolean {
    const start = at - (this.#code(at - 1) === 'async' ? 2 : 1);
    const end = this.#partners.get(start) ?? 0;
    // After any other token, the function may be an argument, as in `retry(() => {})()`.
    const isGrouped = start === 0 || /^(?:await|return|[;=(])$/.test(this.#keyword(start - 1));
    return isGrouped && this.#code(start) === '(' && this.#code(end + 1) === '(';
  }

  #isArrow(at: number): boolean {
    return this.#code(at) === '=' && this.#code(at + 1) === '>';
  }

  /** The keyword before a bracket; `for` in the case of `for await`. */
  #keywordBefore(at: number): string {
    return this.#keyword(at - (this.#code(at - 1) === 'await' ? 2 : 1));
  }

  /** The code at a position; empty for the name of a property. */
  #keyword(at: number): string {
    return /^\??\.$/.test(this.#code(at - 1)) || this.#code(at + 1) === ':' ? '' : this.#code(at);
  }

  #code(at: number): string {
    return codeOf(this.#tokens[at]);
  }
}
