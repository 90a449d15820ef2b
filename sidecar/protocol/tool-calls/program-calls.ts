// Finds the tool calls in a program that a model has written. Codex gives its newer models one tool, `exec`, whose
// input is JavaScript that calls the others: `await tools.exec_command({ cmd: "ls" })`.

import { isMap } from '../../../core/common/plain-value.ts';
import { findRepeats } from './program-repeats.ts';
import { codeOf, type Token, tokensOf } from './program-tokens.ts';

export type ProgramCall = {
  readonly name: string;
  /**
   * The call's arguments, or undefined if the program computes them. A string argument is stored under `input`, as for
   * a custom tool.
   */
  readonly args: Readonly<Record<string, unknown>> | undefined;
  /** See `Reference.mayRepeat`. */
  readonly mayRepeat: true | undefined;
};

/** Maximum nesting depth of literal arguments. Deeper arguments are treated as computed. */
const MAX_DEPTH = 32;
/** Maximum length of a member access chain that is parsed. */
const MAX_PATH = 4;

const KEYWORDS: ReadonlyMap<string, boolean | null> = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
]);

/** Matches the code before a use of `tools` that only reads the names of tools. */
const READS_NAMES = /(?:^| )(?:in|typeof|Object \. (?:keys|getOwnPropertyNames|hasOwn) \()$/;

/**
 * Returns one call for each `tools.NAME` and `tools["NAME"]` in the source. `hasUnnamed` is true if the program may
 * reach a tool in another way, such as `tools[name]`. Takes linear time, and never throws.
 */
export function callsOfProgram(source: string): {
  readonly calls: ProgramCall[];
  readonly hasUnnamed: boolean;
} {
  const program = new ModelProgram(source);
  const { tokens, hidesNames } = program;
  const references = tokens.flatMap((token, at) =>
    isCode(token, 'tools') && (hidesNames || reachesTools(tokens, at)) ? program.referenceAt(at) : [],
  );
  const isShadowed = shadowsTools(tokens);
  const isPassedOn = references.some(({ path }) => path.length === 1) && !isShadowed;
  // A program's own `tools` is usually a list. Other members still count, in case the declaration was misread.
  const calls = references.flatMap(toCalls).filter(({ name }) => hidesNames || !isShadowed || !(name in []));
  return { calls, hasUnnamed: hidesNames || isPassedOn };
}

function toCalls({ path: [, name, member], values, mayRepeat }: Reference): ProgramCall[] {
  if (name === undefined) return [];
  const [first] = values.length === 0 ? [{}] : values;
  const args = typeof first === 'string' ? { input: first } : first;
  const isLiteral = member === undefined && isMap(args) && !values.includes(undefined);
  return [{ name, args: isLiteral ? args : undefined, mayRepeat }];
}

/** Whether the word `tools` at this position is a variable through which a tool may be called. */
function reachesTools(tokens: readonly Token[], at: number): boolean {
  if (isProperty(tokens, at)) return /^(?:self|global|window)$/.test(codeOf(tokens[at - 2]));
  const before = tokens
    .slice(Math.max(0, at - 4), at)
    .map(codeOf)
    .join(' ');
  return /^(?:\??\.|\[)$/.test(codeOf(tokens[at + 1])) || !READS_NAMES.test(before);
}

/** Whether the program declares its own `tools` outside all brackets, which hides the global. */
function shadowsTools(tokens: readonly Token[]): boolean {
  let depth = 0;
  return tokens.some((token, at) => {
    const code = codeOf(token);
    if (code === '(' || code === '{') depth += 1;
    if (code === ')' || code === '}') depth -= 1;
    return depth === 0 && (code === 'const' || code === 'let') && isCode(tokens[at + 1], 'tools');
  });
}

/** Whether the word at this position names a property, as in `a.b` or `{ b: 1 }`. */
export function isProperty(tokens: readonly Token[], at: number): boolean {
  const before = codeOf(tokens[at - 1]);
  return (
    before === '.' || before === '?.' || (isCode(tokens[at + 1], ':') && (before === '{' || before === ','))
  );
}

/** A use of a name in a program, such as `tools["read"]({ path: "a" })`. */
export type Reference = {
  /** The name, followed by its statically known members. */
  readonly path: readonly string[];
  /**
   * The literal arguments of the call. The list ends with undefined at the first non-literal argument. It is
   * `[undefined]` if the reference is not called.
   */
  readonly values: readonly unknown[];
  /** Set if it may be called more than once: it is in a loop or a function, or is passed on as a value. */
  readonly mayRepeat: true | undefined;
};

/** A model-written program, which is analyzed but never executed. */
export class ModelProgram {
  readonly tokens: readonly Token[];
  readonly #constants: ReadonlyMap<string, string>;
  readonly #repeats: readonly boolean[];

  constructor(source: string) {
    this.tokens = tokensOf(source);
    this.#constants = constantsOf(this.tokens);
    this.#repeats = findRepeats(this.tokens);
  }

  /** Whether the program can access a global without naming it. */
  get hidesNames(): boolean {
    return this.tokens.some((token) => /^(?:globalThis|this|eval|Function|\\)$/.test(codeOf(token)));
  }

  referencesTo(name: string): Reference[] {
    return this.tokens.flatMap((token, at) => (isCode(token, name) ? this.referenceAt(at) : []));
  }

  /** The reference that begins with the word at this position. */
  referenceAt(at: number): Reference {
    const { path, values } = new CallReader(this.tokens, this.#constants, at).read();
    const isAlias = values === undefined ? !isCode(this.tokens[at - 1], 'typeof') : path.includes('bind');
    return { path, values: values ?? [undefined], mayRepeat: isAlias || this.#repeats[at] || undefined };
  }
}

function isCode(token: Token | undefined, text: string): boolean {
  return codeOf(token) === text;
}

/**
 * Finds each `const NAME = "text";` whose name is used only once, and so cannot be shadowed. Models pass patches to
 * tools this way.
 */
function constantsOf(tokens: readonly Token[]): ReadonlyMap<string, string> {
  const occurrences = new Map<string, number>();
  const declared: [name: string, value: string][] = [];
  for (const [at, { kind, text }] of tokens.entries()) {
    if (kind !== 'word' || isCode(tokens[at + 1], ':')) continue;
    occurrences.set(text, (occurrences.get(text) ?? 0) + 1);
    if (!isCode(tokens[at - 1], 'const')) continue;
    const [equals, value, end] = tokens.slice(at + 1, at + 4);
    const isWhole = isCode(end, ';') || end?.kind === 'word';
    if (isCode(equals, '=') && value?.kind === 'string' && isWhole) declared.push([text, value.text]);
  }
  return new Map(declared.filter(([name]) => occurrences.get(name) === 2));
}

/** Parses one reference. Each method returns undefined for anything but a literal. */
class CallReader {
  readonly #tokens: readonly Token[];
  readonly #constants: ReadonlyMap<string, string>;
  #at: number;

  constructor(tokens: readonly Token[], constants: ReadonlyMap<string, string>, at: number) {
    this.#tokens = tokens;
    this.#constants = constants;
    this.#at = at;
  }

  /** `values` is absent if the reference is not called. */
  read(): { readonly path: readonly string[]; readonly values?: readonly unknown[] } {
    const path = [this.#next()?.text ?? ''];
    while (path.length <= MAX_PATH && !this.#skip('(')) {
      const member = this.#readMember();
      if (typeof member !== 'string') return { path };
      path.push(member);
    }
    return path.length > MAX_PATH ? { path } : { path, values: this.#readArguments() };
  }

  #readMember(): unknown {
    const hasDot = this.#skip('.') || this.#skip('?.');
    if (this.#skip('[')) return this.#readList(']', () => this.#readValue(0))?.at(-1);
    const token = this.#next();
    return hasDot && token?.kind === 'word' ? token.text : undefined;
  }

  #readArguments(): readonly unknown[] {
    const values: unknown[] = [];
    while (!this.#skip(')')) {
      const value = this.#readValue(0);
      const isWhole = this.#skip(',') || isCode(this.#tokens[this.#at], ')');
      if (value === undefined || !isWhole) return [...values, undefined];
      values.push(value);
    }
    return values;
  }

  #readValue(depth: number): unknown {
    if (depth > MAX_DEPTH) return undefined;
    if (this.#skip('[')) return this.#readList(']', () => this.#readValue(depth + 1));
    if (!this.#skip('{')) return this.#readScalar();
    const fields = this.#readList('}', () => this.#readField(depth + 1));
    return fields && Object.fromEntries(fields);
  }

  #readScalar(): unknown {
    const sign = this.#skip('-') ? -1 : 1;
    const { kind, text = '' } = this.#next() ?? {};
    if (kind === 'number') return sign * Number(text);
    if (sign < 0) return undefined;
    return kind === 'string' ? text : (this.#constants.get(text) ?? KEYWORDS.get(text));
  }

  #readField(depth: number): [string, unknown] | undefined {
    const key = this.#next();
    if (key === undefined || key.kind === 'other') return undefined;
    const value = this.#skip(':') ? this.#readValue(depth) : this.#constants.get(key.text);
    return value === undefined ? undefined : [key.text, value];
  }

  #readList<T>(end: string, readItem: () => T | undefined): T[] | undefined {
    const items: T[] = [];
    while (!this.#skip(end)) {
      const item = readItem();
      if (item === undefined) return undefined;
      items.push(item);
      if (!this.#skip(',')) return this.#skip(end) ? items : undefined;
    }
    return items;
  }

  #next(): Token | undefined {
    return this.#tokens[this.#at++];
  }

  #skip(text: string): boolean {
    const isThere = isCode(this.#tokens[this.#at], text);
    if (isThere) this.#at += 1;
    return isThere;
  }
}
