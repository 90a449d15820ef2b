// Borrows the terminal while the command is suspended with Ctrl-Z.
//
// On Ctrl-Z a full-screen agent restores the terminal and sends SIGTSTP to its process group, and on SIGCONT it redraws
// itself. A shell takes the terminal back only once the group's leader has stopped. So a leader that handles SIGTSTP
// can talk to the person, and then either continue the group or stop too.

import { openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises';
import { ReadStream } from 'node:tty';
import { attempt } from '../../../core/common/attempt.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { Terminal } from '../../command/command.ts';
import { isInBackground } from '../../command/proc-stat.ts';
import { STDERR_DEVICE } from '../../terminal/terminal-device.ts';

/** The borrowed terminal. */
export type Prompt = {
  /** The width of the terminal; Infinity if it is unknown. */
  readonly columns: number;
  /** Prints a line immediately. */
  say(line: string): void;
  /** Resolves to the next line that the person types, or to '' if they leave. */
  ask(): Promise<string>;
  /** Whether the person has left with Ctrl-C, Ctrl-D or Ctrl-Z. */
  hasLeft(): boolean;
};

/** A conversation with the person. Resolves to whether they changed anything. */
export type Dialog = (prompt: Prompt) => Promise<boolean>;

/** The dialogs run in this order, until one changes something. */
const TOPICS = ['approval', 'top-up'] as const;
type Topic = (typeof TOPICS)[number];

/** The command gets this long to restore the terminal, in steps. A line editor may leave it as it is. */
const SETTLE_STEP_MS = 100;
const SETTLE_STEPS = 5;

/** How long input is discarded before a dialog. */
const DISCARD_MS = 50;

/** Restores the attributes, character set and line wrapping, which could otherwise hide a part of a dialog. */
const RESET_TEXT = '\x1b[0m\x1b(B\x0f\x1b[?7h';

const MAX_LINE = 2_048;

/** These end a dialog: the run is being ended, or something else has continued the command. */
const ENDING_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGCONT'];

/**
 * Whether Ctrl-Z now reaches this process, and it can then borrow the terminal. It cannot if a script has started it,
 * because the script would stop.
 */
function canBorrowTerminal(): boolean {
  return (
    process.stderr.isTTY === true &&
    process.env.TERM !== 'dumb' &&
    attempt(() => process.kill(-process.pid, 0)) === true &&
    !isInBackground()
  );
}

/** Runs a dialog on Ctrl-Z, and then continues the command. Ctrl-Z in the dialog suspends the whole run. */
export class Suspension {
  /** The process of the command, once it has started. */
  commandPid: number | undefined;
  readonly #terminal: Pick<Terminal, 'hideBanners'>;
  readonly #dialogs = new Map<Topic, Dialog>();
  #isEnabled: boolean;
  #isListening = false;
  /** Ends the dialog. Set only while a dialog is open. */
  #open: AbortController | undefined;
  readonly #onSuspend = (): void => void this.#borrow();

  constructor(terminal: Pick<Terminal, 'hideBanners'>, isEnabled: boolean) {
    this.#terminal = terminal;
    this.#isEnabled = isEnabled;
  }

  /** Whether Ctrl-Z can open a dialog at the moment. Offer one only if it can. */
  canPrompt(): boolean {
    return this.#isEnabled && canBorrowTerminal();
  }

  /** Sets or removes a dialog for the next Ctrl-Z. Without any, Ctrl-Z suspends the run as usual. */
  offer(topic: Topic, dialog: Dialog | undefined): void {
    if (dialog === undefined) this.#dialogs.delete(topic);
    else this.#dialogs.set(topic, dialog);
    if (this.#open === undefined) this.#listen(this.#dialogs.size > 0);
  }

  /** Ends an open dialog, and offers no other. */
  close(): void {
    this.#isEnabled = false;
    for (const topic of TOPICS) this.offer(topic, undefined);
    this.#open?.abort();
  }

  #listen(isListening: boolean): void {
    if (isListening === this.#isListening) return;
    process[isListening ? 'on' : 'off']('SIGTSTP', this.#onSuspend);
    this.#isListening = isListening;
  }

  async #borrow(): Promise<void> {
    const dialogs = TOPICS.flatMap((topic) => this.#dialogs.get(topic) ?? []);
    if (dialogs.length === 0 || this.#open !== undefined) return;
    const open = new AbortController();
    const abort = (): void => open.abort();
    this.#open = open;
    const showBanners = this.#terminal.hideBanners?.();
    for (const signal of ENDING_SIGNALS) process.on(signal, abort);
    // If the terminal cannot be used, do what Ctrl-Z does without a dialog.
    const next = await converse(dialogs, this.commandPid, open.signal).catch(() =>
      open.signal.aborted ? 'continue' : 'suspend',
    );
    for (const signal of ENDING_SIGNALS) process.off(signal, abort);
    if (next === 'suspend') {
      this.#listen(false);
      // Returns once the shell has continued the group, or at once if there is no job control.
      process.kill(process.pid, 'SIGTSTP');
    } else process.kill(-process.pid, 'SIGCONT');
    this.#listen(this.#dialogs.size > 0);
    showBanners?.();
    this.#open = undefined;
  }
}

/** Resolves to what the run does next. Rejects if the terminal cannot be opened, or if aborted before the dialog. */
async function converse(
  dialogs: readonly Dialog[],
  commandPid: number | undefined,
  signal: AbortSignal,
): Promise<'continue' | 'suspend'> {
  await waitForTerminal(signal);
  // A command that ignores SIGTSTP would read what the person types.
  if (commandPid !== undefined) process.kill(commandPid, 'SIGSTOP');
  await discardInput(signal);
  let next: 'continue' | 'suspend' | undefined;
  // A command may leave the cursor in the middle of earlier output.
  process.stderr.write(`${RESET_TEXT}\r\n\x1b[J`);
  const prompt: Prompt = {
    columns: process.stderr.columns || Number.POSITIVE_INFINITY,
    say: (line) => process.stderr.write(`${toPrintable(line, MAX_LINE)}\r\n`),
    ask: async () => {
      signal.throwIfAborted();
      const reply = await readReply(signal);
      if (reply.kind === 'line') return reply.line;
      next = reply.kind === 'suspend' ? 'suspend' : 'continue';
      process.stderr.write('\n');
      return '';
    },
    hasLeft: () => next !== undefined,
  };
  for (const dialog of dialogs) if ((await dialog(prompt)) || prompt.hasLeft()) break;
  return next ?? 'continue';
}

/** Standard input may be redirected, and the command shares its file status flags. */
function openKeyboard(): ReadStream {
  return new ReadStream(openSync('/dev/tty', 'r'));
}

/**
 * Discards keys that were typed ahead, and the terminal's replies to the command's queries. They would otherwise become
 * the start of the person's line, such as the first digits of an amount.
 */
async function discardInput(signal: AbortSignal): Promise<void> {
  // If the terminal was closed, the next read reports it.
  const input = openKeyboard().on('error', () => undefined);
  try {
    input.setRawMode(true).resume();
    await delay(DISCARD_MS, undefined, { signal });
    // On a busy machine, the timer may fire before the first read.
    await nextTurn();
  } finally {
    input.setRawMode(false).destroy();
  }
}

type Reply = { readonly kind: 'line'; readonly line: string } | { readonly kind: 'cancel' | 'suspend' };

/** Reads one line with the terminal's signals off, so that Ctrl-C cancels the dialog and does not reach the command. */
function readReply(signal: AbortSignal): Promise<Reply> {
  const input = openKeyboard();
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
    if (!(await STDERR_DEVICE.readsSingleKeys())) return;
  }
}
