// A terminal that is shared with a child command. Messages are buffered while the command draws a full-screen UI, which
// they would corrupt.

import { spawnSync } from 'node:child_process';

/** Maximum messages buffered while the command draws. Later ones are dropped and counted. */
const MAX_BUFFERED = 100;

/**
 * How long to cache the result that the command is drawing, because querying the terminal starts a process. A negative
 * result is never cached, because the command may begin to draw at any time.
 */
const REUSE_MS = 200;

/** A desktop notification (OSC 9) and the bell. Terminals without OSC 9 ignore it. Neither changes the screen. */
const RING =
  '\x1b]9;flyball: a call is waiting for your approval. In another terminal, run: flyball approvals\x07\x07';

/** Writes messages immediately, or buffers them while the command draws. */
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

  /** Like `say`, for a call that waits for the user. If the text is buffered, rings the terminal bell. */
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
 * Whether the terminal of standard error is in non-canonical mode. Full-screen programs set that mode; shells and
 * programs that print lines do not. Returns true if the mode cannot be read.
 */
function readsSingleKeys(): boolean {
  if (!process.stderr.isTTY) return false;
  const { stdout, status } = spawnSync('stty', ['-a'], { stdio: [2, 'pipe', 'ignore'], encoding: 'utf8' });
  return status !== 0 || /(^|\s)-icanon\b/.test(stdout);
}
