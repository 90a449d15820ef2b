// What a command is: its words, its settings, and what it does.

import type { LogLevel } from '../../runtime/log.ts';
import type { SettingsOf, SettingsTable } from '../../runtime/settings.ts';

/** Where a command reads from and writes to. */
export type Terminal = {
  readonly env: NodeJS.ProcessEnv;
  /** Results: what a pipe would want. */
  out(text: string): void;
  /** Everything said to a person beside the result. In a pod it is a line of the log, by default of the level `info`. */
  err(text: string, level?: LogLevel): void;
  /** In place of `err` for whole lines of the log, where `err` would make a line of each. */
  writeLog?(lines: string): void;
  /** In place of `err` for what waits for the person, where `err` may keep a text for later. */
  alert?(text: string, level?: LogLevel): void;
  /** Whether what is said to a person goes to a screen, and not into a file or a pipe. */
  isErrOnScreen(): boolean;
  /** The next line of standard input; '' at its end. The question is shown where somebody types. */
  readLine(question: string): Promise<string>;
  /** The size of the screen that results go to, now; undefined where they go to no screen. */
  size(): { readonly columns: number; readonly rows: number } | undefined;
};

/** What stands on the command line behind the command's name. */
export type Invocation<Table extends SettingsTable> = {
  readonly settings: SettingsOf<Table>;
  /** Words that are no flags, before `--`. */
  readonly words: readonly string[];
  /** Everything behind `--`. */
  readonly rest: readonly string[];
  readonly terminal: Terminal;
  /** The settings that somebody gave, by name, with the flag or variable that did. */
  readonly given: ReadonlyMap<string, string>;
  /** Version of this package. */
  readonly version: string;
};

/** One command of `flyball`. */
export type Command<Table extends SettingsTable = SettingsTable> = {
  readonly name: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** The forms in which it is typed, without the program's name. */
  readonly usage: readonly string[];
  /** What a person should know before using it. */
  readonly description: string;
  /** Lines to copy, each with what it does. */
  readonly examples: readonly (readonly [line: string, meaning: string])[];
  readonly table: Table;
  /** Resolves to the exit code. */
  run(invocation: Invocation<Table>): Promise<number>;
};

/** A name to type, and what it can do. */
export type Program = {
  readonly name: string;
  /** One sentence or two. */
  readonly purpose: string;
  /** A line to begin with. */
  readonly start: string;
  /** In the order in which help lists them. */
  readonly commands: readonly Command[];
};

/** Exit codes of our own failures, as env(1), timeout(1) and docker use them. */
export const EXIT = {
  ok: 0,
  /** The thing examined has problems: `check`. */
  problems: 1,
  /** The command line is wrong. */
  usage: 2,
  /** We failed before the command was started. */
  failed: 125,
  notExecutable: 126,
  notFound: 127,
} as const;
