// Decides how much a run prints, and shows its status while the command runs.

import { isatty } from 'node:tty';
import { boolean } from '../../../lib/runtime/setting-parsers.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import { findAgent, fromProgram } from '../../capture/started-program.ts';
import type { Terminal } from '../../command/command.ts';
import { DrawnTerminal } from '../../terminal/drawn-terminal.ts';
import type { RunStatus } from '../../terminal/overlay.ts';
import type { AlwaysOnRun } from '../always-on.ts';
import { type ClaudeStatusLine, openStatusLine } from '../clients/claude-status-line.ts';
import type { StartedCommand } from '../clients/client-setup.ts';
import { givenLimitFlags } from '../flag-limits/flags.ts';
import { readLiveStatus, readRunStatus } from './run-status.ts';
import { describeUnusedPolicies } from './unused-policies.ts';

export const QUIET = {
  env: 'FLYBALL_QUIET',
  parser: boolean(),
  default: 'true',
  doc: "Keep a run's own output short. If false, every run prints all of its messages, its confirmation code and its full summary. See docs/reference/command-line.md#what-a-run-shows.",
} as const;

/** With any of these settings or a limit flag, the user has set up this particular run, and gets the full report. */
const OWN_SETTINGS = ['policies', 'join', 'summary', 'requireGoverned'];

/** The first arguments with which a known agent is certain to start a conversation. */
const SESSION_START = /^(?:|--model|--continue|--resume|resume)$/;

type DisplayedRun = {
  readonly settings: {
    readonly quiet: boolean;
    readonly policies: unknown;
    readonly join: unknown;
    readonly control: unknown;
  };
  readonly given: ReadonlyMap<string, string>;
  readonly rest: readonly string[];
  readonly terminal: Terminal;
  readonly alwaysOn?: AlwaysOnRun;
};

export class RunDisplay {
  /** The terminal for all messages until `end`. */
  readonly terminal: Terminal;
  /** Whether the run prints only its warnings, and one line at each end. */
  readonly isBrief: boolean;
  readonly #run: DisplayedRun;
  readonly #screen: DrawnTerminal;
  #sidecar: Sidecar | undefined;
  #statusLine: ClaudeStatusLine | undefined;
  /** The first line of a brief run, until it is printed. */
  #firstLine: string | undefined;
  /** A warning that follows the first line, or ''. */
  #unusedPolicies = '';

  constructor(run: DisplayedRun) {
    const { settings, given, terminal, alwaysOn } = run;
    const hasOwnSettings = givenLimitFlags(given).length > 0 || OWN_SETTINGS.some((name) => given.has(name));
    this.isBrief = settings.quiet && alwaysOn?.folder !== undefined && !hasOwnSettings;
    this.#run = run;
    this.#screen = new DrawnTerminal(terminal, { isBrief: this.isBrief });
    this.terminal = this.#screen.wrap(terminal);
  }

  /** Prints the line that names the limits. A brief run delays it, and prints its balance instead if it has one. */
  announce(limits: string): void {
    const { settings, terminal, alwaysOn } = this.#run;
    this.#unusedPolicies = describeUnusedPolicies(settings, terminal.env, alwaysOn?.folder);
    if (this.isBrief) this.#firstLine = limits;
    else this.terminal.err(limits + this.#unusedPolicies);
  }

  /** Call just before the command starts. Returns the command to start, which may have gained a status line. */
  start(command: StartedCommand, sidecar: Sidecar | undefined): StartedCommand {
    const { settings, rest, terminal } = this.#run;
    // A joined sidecar or a control plane has balances that this process does not know.
    this.#sidecar = (settings.join ?? settings.control) === undefined ? sidecar : undefined;
    const status = this.isBrief ? this.status() : undefined;
    if (status !== undefined) this.#firstLine = `${status.text}\n`;
    if (!terminal.isErrOnScreen()) return command;
    if (settings.quiet && isatty(0) && isatty(1) && findAgent(rest) !== undefined) {
      this.#statusLine = openStatusLine(command);
      if (SESSION_START.test(fromProgram(rest)[1] ?? '')) this.printFirstLine();
    }
    this.#screen.start({
      isIdle: () => !sidecar?.openCalls,
      status: () => this.#sidecar && readLiveStatus(this.#sidecar, Date.now()),
      statusLine: this.#statusLine,
      isBannerOnly: !settings.quiet,
    });
    return { ...command, words: this.#statusLine?.words ?? command.words };
  }

  /** Prints the delayed line, at most once. Call it for each call, so that a command without calls prints nothing. */
  printFirstLine(): void {
    if (this.#firstLine !== undefined) this.#screen.sayOrDrop(this.#firstLine + this.#unusedPolicies);
    this.#firstLine = undefined;
  }

  /** The figures at the start, or the final ones after the sidecar has closed. */
  status(): RunStatus | undefined {
    return this.#sidecar && readRunStatus(this.#sidecar, Date.now());
  }

  /** Prints the buffered messages, and removes the status line. */
  end(): void {
    this.#screen.end();
    this.#statusLine?.remove();
  }
}
