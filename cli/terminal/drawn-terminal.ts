// A terminal that is shared with a child command. Printing a line would corrupt a full-screen UI, so while the command
// shows one, messages are buffered, and only urgent ones are drawn over its top rows.

import { spawnSync } from 'node:child_process';
import type { LogLevel } from '../../lib/runtime/log.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { Terminal } from '../command/command.ts';
import { DETACHED } from '../command/detached.ts';
import { errStyle } from '../command/output-style.ts';
import { isInBackground } from '../command/proc-stat.ts';
import { wrapLine } from '../command/wrap.ts';

/**
 * The maximum number of messages to buffer while the command shows a full-screen UI. Further messages are dropped and
 * counted.
 */
const MAX_BUFFERED = 100;

/**
 * How long to cache a positive check for a full-screen UI. The result is cached because querying the terminal starts a
 * process. A negative result is never cached, because the command may open its UI at any time.
 */
const REUSE_MS = 200;

const MAX_BANNER_LENGTH = 1_024;
const MAX_BANNER_ROWS = 4;

const CHECK_EVERY_MS = 250;

/** How often a pinned banner is drawn, because the command's output may scroll it away at any time. */
const PIN_EVERY_MS = 1_000;

/** How long after the start of a pause a banner is drawn. Some UIs repaint the whole screen a moment after a call. */
const DRAW_AFTER_MS: readonly number[] = [1_000, 3_000, 6_000];

/** The number of pauses at which a warning is drawn. It is small, because each banner covers a row of the history. */
const WARNING_PAUSES = 5;

/** Ctrl-C does not reach a detached stty, so only this ends one that is stuck. */
const STTY_TIMEOUT_MS = 5_000;

type Screen = Pick<Terminal, 'env' | 'err' | 'errColumns'>;

/** Writes messages immediately, or buffers them while the command shows a full-screen UI. */
export class DrawnTerminal {
  /** Whether the command has no call in progress. */
  isIdle: () => boolean = () => true;
  readonly #screen: Screen;
  readonly #isDrawnNow: () => boolean;
  #isDrawn = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #buffered: string[] = [];
  #dropped = 0;
  #redraw: NodeJS.Timeout | undefined;
  /** The lines of each pinned banner. Only the last one is drawn. */
  #pins: (readonly string[])[] = [];
  #pinTimer: NodeJS.Timeout | undefined;
  /** The latest message since a banner was pinned, such as a confirmation code. */
  #belowPin: readonly string[] = [];
  /** The height of the last banner. A pinned banner erases what it does not cover of that. */
  #drawnRows = 0;
  #isHidden = false;

  constructor(screen: Screen, isDrawnNow = readsSingleKeys) {
    this.#screen = screen;
    this.#isDrawnNow = isDrawnNow;
  }

  /** Returns `terminal` with its messages routed through this object. */
  wrap(terminal: Terminal): Terminal {
    return {
      ...terminal,
      err: (text) => this.say(text),
      alert: (text, level) => this.alert(text, level),
      flash: (text, level) => this.flash(text, level),
      pin: (text) => this.pin(text),
      hideBanners: () => this.hideBanners(),
    };
  }

  /** Writes one or more complete lines. */
  say(text: string): void {
    const mustQueue = this.#isHidden && this.#buffered.length > 0;
    if (!this.#checkDrawn() && !mustQueue) this.#print(text);
    else if (this.#buffered.length < MAX_BUFFERED) this.#buffered.push(text);
    else this.#dropped += 1;
  }

  /** Like `say`, but a message that has to be buffered is also shown now, as a banner. */
  alert(text: string, level?: LogLevel): void {
    this.say(text);
    this.#announce(text, level === 'warn');
  }

  /** Like `alert`, but for a message that is useless after the command has ended, so it is never buffered. */
  flash(text: string, level?: LogLevel): void {
    this.#isDrawn = this.#isDrawnNow();
    if (!this.#isDrawn) this.#print(text);
    this.#announce(text, level === 'warn');
  }

  /** See `Terminal.pin`. */
  pin(text: string): () => void {
    const lines = toLines(text);
    this.#pins.push(lines);
    this.#pinTimer ??= setInterval(() => this.#drawPinned(), PIN_EVERY_MS).unref();
    this.#drawPinned();
    return () => {
      this.#pins = this.#pins.filter((each) => each !== lines);
      this.#drawPinned();
      if (this.#pins.length > 0) return;
      clearInterval(this.#pinTimer);
      [this.#pinTimer, this.#belowPin] = [undefined, []];
    };
  }

  /** See `Terminal.hideBanners`. */
  hideBanners(): () => void {
    [this.#isHidden, this.#drawnRows] = [true, 0];
    return () => {
      this.#isHidden = false;
    };
  }

  /** Flushes the buffered messages. Call it when the command has ended. */
  end(): void {
    clearInterval(this.#redraw);
    for (const text of this.#buffered) this.#screen.err(text);
    if (this.#dropped > 0) this.#screen.err(`flyball: ${this.#dropped} more messages were dropped\n`);
    this.#buffered = [];
    this.#dropped = 0;
  }

  #checkDrawn(): boolean {
    if (!this.#isDrawn || performance.now() - this.#checkedAtMs > REUSE_MS) {
      this.#isDrawn = this.#isDrawnNow();
      this.#checkedAtMs = performance.now();
    }
    return this.#isDrawn;
  }

  #print(text: string): void {
    // Old messages would confuse a prompt.
    if (!this.#isHidden) this.end();
    this.#screen.err(text);
  }

  /**
   * Draws the banner over a full-screen UI. A warning also rings the bell and becomes a desktop notification (OSC 9).
   * Other messages do not, because they may contain a code, and other programs can read notifications.
   */
  #announce(text: string, isWarning: boolean): void {
    const lines = toLines(text);
    // A warning is drawn at later pauses anyway, and may be about the same request as the pinned banner.
    if (this.#pins.length > 0 && !isWarning) this.#belowPin = lines;
    const toBanner = (): string => {
      if (this.#isHidden) return '';
      if (this.#pins.length > 0) return this.#toPinnedBanner();
      const { columns } = errStyle(this.#screen);
      const rows = toRows(lines, columns);
      this.#drawnRows = rows.length;
      return bannerOf(rows, columns);
    };
    if (this.#isDrawn) this.#screen.err(toBanner() + (isWarning ? `\x1b]9;${lines.join(' ')}\x07\x07` : ''));
    // The UI may soon replace the banner, or open just after the message was printed.
    this.#atPauses(isWarning ? WARNING_PAUSES : 1, () => {
      if (this.#isDrawnNow()) this.#screen.err(toBanner());
    });
  }

  #drawPinned(): void {
    if (!this.#isHidden && !isInBackground() && this.#isDrawnNow()) this.#screen.err(this.#toPinnedBanner());
  }

  #toPinnedBanner(): string {
    const { columns } = errStyle(this.#screen);
    const pinned = (this.#pins.at(-1) ?? []).flatMap((line) => toTwoRows(line, columns));
    const rows = [...pinned, ...toRows(this.#belowPin, columns)];
    const banner = bannerOf(rows, columns, this.#drawnRows);
    this.#drawnRows = rows.length;
    return banner;
  }

  /** Calls `draw` at the command's next pauses, when a person reads the screen. Replaces the previous callback. */
  #atPauses(pauses: number, draw: () => void): void {
    clearInterval(this.#redraw);
    let [idleMs, begun] = [0, 0];
    this.#redraw = setInterval(() => {
      idleMs = this.isIdle() ? idleMs + CHECK_EVERY_MS : 0;
      if (idleMs === DRAW_AFTER_MS[0]) begun += 1;
      if (begun > pauses) clearInterval(this.#redraw);
      else if (DRAW_AFTER_MS.includes(idleMs)) draw();
    }, CHECK_EVERY_MS).unref();
  }
}

function toLines(text: string): string[] {
  return text
    .trim()
    .split('\n', MAX_BANNER_ROWS)
    .map((line) => toPrintable(line.trim(), MAX_BANNER_LENGTH));
}

function toRows(lines: readonly string[], columns: number): string[] {
  return lines.flatMap((line) => wrapLine(line, columns)).slice(0, MAX_BANNER_ROWS);
}

/** Truncates a long line with an ellipsis, so that it cannot displace the lines below it. */
function toTwoRows(line: string, columns: number): string[] {
  const [first = '', ...rest] = wrapLine(line, columns);
  return rest.length === 0 ? [first] : [first, toPrintable(rest.join(' '), columns)];
}

/**
 * Fills the top rows in reverse video, and erases the rest of an earlier banner of `earlierRows`. The cursor and its
 * attributes are saved and restored.
 */
function bannerOf(rows: readonly string[], columns: number, earlierRows = 0): string {
  const drawn = Array.from(
    { length: Math.max(rows.length, earlierRows) },
    (_, at) => `\x1b[${at + 1};1H${rows[at]?.padEnd(columns) ?? '\x1b[0m\x1b[K'}`,
  );
  return `\x1b7\x1b[0;7m${drawn.join('')}\x1b8`;
}

/**
 * Whether standard error is a terminal in non-canonical mode. Full-screen programs enable that mode, whereas shells and
 * line-oriented programs do not. Returns true if the mode cannot be read.
 */
export function readsSingleKeys(): boolean {
  if (!process.stderr.isTTY || process.env.TERM === 'dumb') return false;
  const { stdout, status } = spawnSync('stty', ['-a'], {
    ...DETACHED,
    timeout: STTY_TIMEOUT_MS,
    stdio: [2, 'pipe', 'ignore'],
    encoding: 'utf8',
  });
  return status !== 0 || /(^|\s)-icanon\b/.test(stdout);
}
