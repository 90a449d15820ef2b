// Follows the working directory and the variables through the programs of a command line.

import type { ParsedRun, ProgramRun } from './shell-programs.ts';

/** Stands for a directory or a value that the command line does not show. */
const UNKNOWN = '$';
/** Stands for the result of `mktemp`. */
const MADE_BY_MKTEMP = '/tmp/mktemp';
const MAX_PATH_LENGTH = 1_024;

const ASSIGNMENT = /^(\w+)\+?=(.*)/s;

/** The state of a shell, as far as its commands show it. */
export class ShellScope {
  readonly #variables = new Map([['TMPDIR', '/tmp']]);
  /** Empty, or a path that ends in a slash. */
  #directory = '';

  /** Returns the path that a word means. It contains `$` if it is uncertain, and is relative before any `cd`. */
  resolve(word: string): string {
    const path = this.#expand(word).replace(/^\.\//, '');
    return path.startsWith('/') ? path : this.#expand(this.#directory + path);
  }

  /** Call this for each program in order. `previous` is the one before it, which may be its substitution. */
  follow(run: ProgramRun, previous: ParsedRun): void {
    const { program, args, assignments, isChained } = run;
    for (const word of [...assignments, ...args]) {
      const [, name, value = ''] = ASSIGNMENT.exec(word) ?? [];
      const isTemporary = value === '$' && previous?.program === 'mktemp';
      if (name !== undefined) this.#assign(name, isTemporary ? MADE_BY_MKTEMP : value, program);
    }
    if (program === 'cd') this.#directory = `${this.resolve(args[0] ?? UNKNOWN)}/`;
    // Without `&&`, the next program also runs if `cd` has failed.
    if (!isChained && this.#directory !== '') this.#directory = `${UNKNOWN}/`;
  }

  /** A variable that is set twice, or only for one program, may have another value when it is read. */
  #assign(name: string, value: string, program: string): void {
    const isCertain = !this.#variables.has(name) && program === '';
    this.#variables.set(name, isCertain ? this.#expand(value) : UNKNOWN);
  }

  #expand(word: string): string {
    const expanded = word.replace(
      /^\$(?:(\w+)|\{(\w+)\})/,
      (_, plain?: string, braced?: string) => this.#variables.get(plain ?? braced ?? '') ?? UNKNOWN,
    );
    return expanded.length > MAX_PATH_LENGTH ? UNKNOWN : expanded;
  }
}
