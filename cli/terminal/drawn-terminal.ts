// A terminal that is shared with a command. What is written while the command draws the whole screen would stand in its picture.

import { spawnSync } from 'node:child_process';

/** Kept while the command draws; later texts are dropped and counted. */
const MAX_KEPT = 100;

/** Asking the terminal starts a process, so a yes is good for a moment. A no is not: the command may begin to draw at any time. */
const REUSE_MS = 200;

/** A notification of the desktop (OSC 9), which terminals that do not know it ignore, and the bell. Neither changes the picture. */
const RING = '\x1b]9;flyball: a call waits for you. In another terminal: flyball approvals\x07\x07';

/** Writes texts for people at once, or after the command where it draws. */
export class DrawnTerminal {
  readonly #write: (text: string) => void;
  readonly #isDrawnNow: () => boolean;
  #isDrawn = false;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #kept: string[] = [];
  #dropped = 0;

  constructor(write: (text: string) => void, isDrawnNow = readsSingleKeys) {
    this.#write = write;
    this.#isDrawnNow = isDrawnNow;
  }

  /** One or more whole lines. */
  say(text: string): void {
    if (!this.#isDrawn || performance.now() - this.#askedAtMs > REUSE_MS) {
      this.#isDrawn = this.#isDrawnNow();
      this.#askedAtMs = performance.now();
    }
    if (!this.#isDrawn) {
      this.end();
      this.#write(text);
    } else if (this.#kept.length < MAX_KEPT) this.#kept.push(text);
    else this.#dropped += 1;
  }

  /** The same of a call that waits for the person: where the text is kept, the terminal rings. */
  alert(text: string): void {
    this.say(text);
    if (this.#isDrawn) this.#write(RING);
  }

  /** The command has ended: writes what was kept. */
  end(): void {
    for (const text of this.#kept) this.#write(text);
    if (this.#dropped > 0) this.#write(`flyball: ${this.#dropped} more messages are left out\n`);
    this.#kept = [];
    this.#dropped = 0;
  }
}

/**
 * Does a program read single keys from the terminal of standard error? Whoever draws the whole screen does, and shells and programs
 * that print lines do not. Where nobody can say, it is taken for so.
 */
function readsSingleKeys(): boolean {
  if (!process.stderr.isTTY) return false;
  const { stdout, status } = spawnSync('stty', ['-a'], { stdio: [2, 'pipe', 'ignore'], encoding: 'utf8' });
  return status !== 0 || /(^|\s)-icanon\b/.test(stdout);
}
