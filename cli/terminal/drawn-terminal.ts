// A terminal that is shared with a child command. Messages are buffered while the command shows a full-screen UI,
// because printing them would corrupt the display.

import { spawnSync } from 'node:child_process';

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

/** A desktop notification (OSC 9) and the bell. Terminals without OSC 9 ignore it. Neither changes the screen. */
const RING =
  '\x1b]9;flyball: a call is waiting for your approval. In another terminal, run: flyball approvals\x07\x07';

/** Writes messages immediately, or buffers them while the command shows a full-screen UI. */
export class DrawnTerminal {
  readonly #write: (text: string) => void;
  readonly #isDrawnNow: () => boolean;
  #isDrawn = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #buffered: string[] = [];
  #dropped = 0;

  constructor(write: (text: string) => void, isDrawnNow = readsSingleKeys) {
    this.#write = write;
    this.#isDrawnNow = isDrawnNow;
  }

  /** Writes one or more complete lines. */
  say(text: string): void {
    if (!this.#isDrawn || performance.now() - this.#checkedAtMs > REUSE_MS) {
      this.#isDrawn = this.#isDrawnNow();
      this.#checkedAtMs = performance.now();
    }
    if (!this.#isDrawn) {
      this.end();
      this.#write(text);
    } else if (this.#buffered.length < MAX_BUFFERED) this.#buffered.push(text);
    else this.#dropped += 1;
  }

  /**
   * Like `say`, but for a message about a call that is waiting for the user. If the message has to be buffered, rings
   * the terminal bell.
   */
  alert(text: string): void {
    this.say(text);
    if (this.#isDrawn) this.#write(RING);
  }

  /** Flushes the buffered messages. Call it when the command has ended. */
  end(): void {
    for (const text of this.#buffered) this.#write(text);
    if (this.#dropped > 0) this.#write(`flyball: ${this.#dropped} more messages were dropped\n`);
    this.#buffered = [];
    this.#dropped = 0;
  }
}

/**
 * Whether standard error is a terminal in non-canonical mode. Full-screen programs enable that mode, whereas shells and
 * line-oriented programs do not. Returns true if the mode cannot be read.
 */
function readsSingleKeys(): boolean {
  if (!process.stderr.isTTY) return false;
  const { stdout, status } = spawnSync('stty', ['-a'], { stdio: [2, 'pipe', 'ignore'], encoding: 'utf8' });
  return status !== 0 || /(^|\s)-icanon\b/.test(stdout);
}
