// Defines the `Command`, `Invocation` and `Terminal` types, and the exit codes.

import type { LogLevel } from '../../lib/runtime/log.ts';
import type { Secret } from '../../lib/runtime/secret.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';

/** Decides whether a message that a full-screen UI has delayed is still worth printing. */
export type Relevance = {
  /** A message replaces the delayed ones with the same topic. An empty message only removes them. */
  readonly topic?: string;
  /** Whether the message reports something that is over, rather than a problem that remains. A brief run omits it. */
  readonly isTransient?: boolean;
};

export const TRANSIENT: Relevance = { isTransient: true };

/**
 * The input and output streams of a command.
 *
 * @example
 * const name = await terminal.readLine('Agent name: ');
 * terminal.out(`${name}\n`);
 */
export type Terminal = {
  readonly env: NodeJS.ProcessEnv;
  /**
   * Writes results to standard output. With `prose`, documentation paths are converted to URLs, as they are in `err`.
   * Control characters outside ASCII are escaped, except in a `file`, which is made from the user's own.
   */
  out(text: string, form?: 'prose' | 'file'): void;
  /**
   * Waits until everything passed to `out` has been written. Resolves to false if it cannot be, for example because the
   * reader has closed the pipe. Omitted on terminals where `out` buffers nothing.
   */
  flushOut?(): Promise<boolean>;
  /** Writes a message for the user. In a pod it becomes a log line, with the level `info` by default. */
  err(text: string, level?: LogLevel, relevance?: Relevance): void;
  /**
   * Writes preformatted log lines unchanged. Defined only on terminals where `err` wraps each message in a log line.
   */
  writeLog?(lines: string): void;
  /**
   * Like `err`, but for a message that needs the user's attention. Defined only on terminals where `err` may delay
   * messages.
   */
  alert?(text: string, level?: LogLevel, relevance?: Relevance): void;
  /** Like `alert`, but for a message that must be shown now or not at all. */
  flash?(text: string, level?: LogLevel): void;
  /** Like `flash`, but the text goes only to the screen: never to a status line, a window title or a notification. */
  flashSecret?(text: string): void;
  /**
   * Keeps a message on a full-screen UI until the returned function is called. `text` appears only in a banner, so it
   * may contain tool arguments. A status line or window title shows `publicText` instead.
   */
  pin?(text: string, publicText: string): () => void;
  /** Keeps a line in the status line or window title of a full-screen UI. Undefined removes the topic's line. */
  remind?(topic: 'policies' | 'approval', text: string | undefined): void;
  /** Leaves the screen to a prompt: shows no banner and no delayed message until the returned function is called. */
  hideBanners?(): () => void;
  /** Whether standard error is a terminal, and not a file or a pipe. */
  isErrOnScreen(): boolean;
  /**
   * Returns the terminal width for standard error. Returns 0 if the width is unknown, and undefined if standard error
   * is not a terminal.
   */
  errColumns?(): number | undefined;
  /** Reads the next line of standard input, or '' at EOF. The prompt is shown only if the input is a terminal. */
  readLine(question: string): Promise<string>;
  /** Returns the current terminal size for standard output, or undefined if standard output is not a terminal. */
  size(): { readonly columns: number; readonly rows: number } | undefined;
};

/** The parsed command line after the name of the command. */
export type Invocation<Table extends SettingsTable> = {
  /** The variables with secrets. They have been removed from the environment, so that no child process inherits them. */
  readonly secretEnv?: Secret<NodeJS.ProcessEnv>;
  readonly settings: SettingsOf<Table>;
  /** The positional arguments; see `Positionals`. */
  readonly words: readonly string[];
  /** Everything after `--` if the command has `takesCommandLine`, and otherwise empty. */
  readonly rest: readonly string[];
  readonly terminal: Terminal;
  /** Maps the name of each explicitly set setting to the flag or environment variable that set it. */
  readonly given: ReadonlyMap<string, string>;
  /** Version of this package. */
  readonly version: string;
  /** `flyball` or `kubectl flyball`. */
  readonly program: string;
  /** Prints an error prefixed with the program and command name, and returns `exitCode`. */
  fail(message: string, exitCode: ExitCode): number;
};

/**
 * The positional arguments that a command accepts. A command line with too few or too many is a usage error.
 *
 * @example { required: 'FILE', max: 1, hint: () => 'For example: flyball import config.yaml' }
 */
export type Positionals<Table extends SettingsTable = Record<never, never>> = {
  /** The name of the first argument, if it is required. */
  readonly required?: string;
  /** The maximum number of arguments. Unlimited by default. */
  readonly max?: number;
  /** Returns the hint to append to the error. `word` is the first unexpected argument, or '' if one is missing. */
  hint(word: string, invocation: Invocation<Table>): string;
};

/** The headings under which the help lists commands, everyday ones first. Only `--help-all` lists `internal`. */
export const GROUPS = {
  govern: 'Govern agents',
  observe: 'Monitor and inspect',
  intervene: 'Stop and approve',
  policies: 'Write policies',
  share: 'Share a sidecar or a gateway',
  operate: 'Operate a cluster',
  other: 'Other commands',
  internal: 'Run by the Helm chart',
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** One command of `flyball`. */
export type Command<Table extends SettingsTable = SettingsTable> = {
  readonly name: string;
  /** A one-line summary for the command list. */
  readonly summary: string;
  readonly group: keyof typeof GROUPS;
  /** Command-specific exit code descriptions. The help adds defaults for 0, 2 and 125. */
  readonly exitCodes?: { readonly [Code in ExitCode]?: string };
  /** The usage lines, without the name of the program. */
  readonly usage: readonly string[];
  /** The main text of the help. */
  readonly description: string;
  /** Example command lines, each with what it does. */
  readonly examples: readonly (readonly [line: string, meaning: string])[];
  readonly table: Table;
  /**
   * The flags to show in the short help, which `--help` prints if the full help does not fit on one screen. Defaults to
   * the first flags in the table.
   */
  readonly commonFlags?: readonly string[];
  /** Explains a flag that belongs to another command. Returns undefined for any other unknown flag. */
  explainFlag?(flag: string): string | undefined;
  /** Omitted if the command validates its arguments itself, for example by subcommand. */
  readonly positionals?: Positionals<NoInfer<Table>>;
  /** Set if the arguments after `--` are for another program. By default they are positional arguments. */
  readonly takesCommandLine?: true;
  /** Resolves to the exit code. */
  run(invocation: Invocation<Table>): Promise<number>;
};

/** A program with its commands: `flyball` or `kubectl flyball`. */
export type Program = {
  readonly name: string;
  /** What the program is for, in one or two sentences. */
  readonly purpose: string;
  /** The command line that help suggests to a new user. */
  readonly start: string;
  /** The commands, in help order. */
  readonly commands: readonly Command[];
};

/** Exit codes. Codes 125 and above follow env(1), timeout(1) and docker. */
export const EXIT = {
  ok: 0,
  /** The command ran and found problems, as `check` does. */
  problems: 1,
  /** The command line is invalid. */
  usage: 2,
  /** Flyball itself failed. For `run`, the governed command was not started. */
  failed: 125,
  notExecutable: 126,
  notFound: 127,
} as const;
