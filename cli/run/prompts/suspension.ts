// Borrows the terminal while the command is suspended with Ctrl-Z.
//
// On Ctrl-Z a full-screen agent restores the terminal and sends SIGTSTP to its process group, and on SIGCONT it redraws
// itself. A shell takes the terminal back only once the group's leader has stopped. So a leader that handles SIGTSTP
// can talk to the person, and then either continue the group or stop too.

import { openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { ReadStream } from 'node:tty';
import { attempt } from '../../../core/common/attempt.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { readProcStat } from '../../command/proc-stat.ts';
import { readsSingleKeys } from '../../terminal/drawn-terminal.ts';

/** The borrowed terminal. */
export type Prompt = {
  /** Prints a line immediately. */
  say(line: string): void;
  /** Resolves to the next line that the person types, or to '' if they leave. */
  ask(): Promise<string>;
};

/** A conversation with the person. */
export type Dialog = (prompt: Prompt) => Promise<void>;

/** The command gets this long to restore the terminal, in steps. A line editor may leave it as it is. */
const SETTLE_STEP_MS = 100;
const SETTLE_STEPS = 5;

const MAX_LINE = 1_024;

/** These end a dialog: the run is being ended, or something else has continued the command. */
const ENDING_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGCONT'];

/**
 * Whether Ctrl-Z now reaches this process, and it can then borrow the terminal. It cannot if a script has started it,
 * because the script would stop. Only Linux tells whether the process is in the background.
 */
export function canBorrowTerminal(): boolean {
  return (
    process.stderr.isTTY === true &&
    process.env.TERM !== 'dumb' &&
    attempt(() => process.kill(-process.pid, 0)) === true &&
    attempt(() => readProcStat(process.pid).isInForeground) !== false
  );
}

/** Runs a dialog on Ctrl-Z, and then continues the command. Ctrl-Z in the dialog suspends the whole run. */
export class Suspension {
  /** The process of the command, once it has started. */
  commandPid: number | undefined;
  #dialog: Dialog | undefined;
  #isListening = false;
  /** Ends the dialog. Set only while a dialog is open. */
  #open: AbortController | undefined;
  readonly #onSuspend = (): void => void this.#borrow();
  /** Some commands stop only themselves on Ctrl-Z, as Node's readline does. */
  readonly #onChildChange = (): void => {
    const pid = this.commandPid;
    if (pid !== undefined && attempt(() => readProcStat(pid).isStopped)) this.#onSuspend();
  };

  /** Sets the dialog for the next Ctrl-Z. Without one, Ctrl-Z suspends the run as usual. */
  offer(dialog: Dialog | undefined): void {
    this.#dialog = dialog;
    this.#listen(dialog !== undefined);
  }

  /** Ends an open dialog, and offers no other. */
  close(): void {
    this.offer(undefined);
    this.#open?.abort();
  }

  #listen(isListening: boolean): void {
    if (isListening === this.#isListening) return;
    process[isListening ? 'on' : 'off']('SIGTSTP', this.#onSuspend);
    process[isListening ? 'on' : 'off']('SIGCHLD', this.#onChildChange);
    this.#isListening = isListening;
  }

  async #borrow(): Promise<void> {
    const dialog = this.#dialog;
    if (dialog === undefined || this.#open !== undefined) return;
    const open = new AbortController();
    const abort = (): void => open.abort();
    this.#open = open;
    for (const signal of ENDING_SIGNALS) process.on(signal, abort);
    // If the terminal cannot be used, do what Ctrl-Z does without a dialog.
    const next = await converse(dialog, this.commandPid, open.signal).catch(() =>
      open.signal.aborted ? 'continue' : 'suspend',
    );
    for (const signal of ENDING_SIGNALS) process.off(signal, abort);
    if (next === 'suspend') {
      this.#listen(false);
      // Returns once the shell has continued the group, or at once if there is no job control.
      process.kill(process.pid, 'SIGTSTP');
      this.#listen(this.#dialog !== undefined);
    } else process.kill(-process.pid, 'SIGCONT');
    this.#open = undefined;
  }
}

/** Resolves to what the run does next. Rejects if the terminal cannot be opened, or if aborted before the dialog. */
async function converse(
  dialog: Dialog,
  commandPid: number | undefined,
  signal: AbortSignal,
): Promise<'continue' | 'suspend'> {
  await waitForTerminal(signal);
  // A command that ignores SIGTSTP would read what the person types.
  if (commandPid !== undefined) process.kill(commandPid, 'SIGSTOP');
  let next: 'continue' | 'suspend' = 'continue';
  // A command may leave the cursor in the middle of earlier output.
  process.stderr.write('\r\n\x1b[J');
  await dialog({
    say: (line) => process.stderr.write(`${toPrintable(line, MAX_LINE)}\r\n`),
    ask: async () => {
      signal.throwIfAborted();
      const reply = await readReply(signal);
      if (reply.kind === 'line') return reply.line;
      if (reply.kind === 'suspend') next = 'suspend';
      process.stderr.write('\n');
      return '';
    },
  });
  return next;
}

type Reply = { readonly kind: 'line'; readonly line: string } | { readonly kind: 'cancel' | 'suspend' };

/** Reads one line with the terminal's signals off, so that Ctrl-C cancels the dialog and does not reach the command. */
function readReply(signal: AbortSignal): Promise<Reply> {
  // Standard input may be redirected, and the command shares its file status flags.
  const input = new ReadStream(openSync('/dev/tty', 'r'));
  const reader = createInterface({ input, output: process.stderr, prompt: '> ', historySize: 0, signal });
  return new Promise<Reply>((resolve, reject) => {
    reader.on('line', (line) => resolve({ kind: 'line', line }));
    reader.on('SIGTSTP', () => resolve({ kind: 'suspend' }));
    reader.on('close', () => resolve({ kind: 'cancel' }));
    reader.on('error', reject);
    // A terminal that was closed fails again when its mode is restored.
    input.on('error', reject);
    reader.prompt();
  }).finally(() => {
    reader.close();
    input.destroy();
  });
}

async function waitForTerminal(signal: AbortSignal): Promise<void> {
  for (let step = 0; step < SETTLE_STEPS; step++) {
    await delay(SETTLE_STEP_MS, undefined, { signal });
    if (!readsSingleKeys()) return;
  }
}
