// A terminal that is shared with a child command. Printing a line would corrupt a full-screen UI, so while the command
// shows one, messages are buffered, and only urgent ones are shown, in an overlay.

import type { LogLevel } from '../../lib/runtime/log.ts';
import type { Relevance, Terminal } from '../command/command.ts';
import { isInBackground } from '../command/proc-stat.ts';
import { toLines } from './banner.ts';
import { Overlay, type OverlayScreen, type WatchedCommand } from './overlay.ts';
import { STDERR_DEVICE, type TerminalDevice } from './terminal-device.ts';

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

/**
 * Writes messages immediately, or buffers them while the command shows a full-screen UI. With `isBrief`, it drops
 * transient messages instead of buffering them.
 */
export class DrawnTerminal {
  readonly #screen: OverlayScreen;
  readonly #device: TerminalDevice;
  readonly #overlay: Overlay;
  readonly #isBrief: boolean;
  #isDrawn = false;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #buffered: { readonly text: string; readonly topic: string | undefined }[] = [];
  #dropped = 0;

  constructor(screen: OverlayScreen, { isBrief = false, device = STDERR_DEVICE } = {}) {
    this.#isBrief = isBrief;
    this.#screen = screen;
    this.#device = device;
    this.#overlay = new Overlay(screen, device);
  }

  /** Returns `terminal` with its messages routed through this object. */
  wrap(terminal: Terminal): Terminal {
    return {
      ...terminal,
      err: (text, _, relevance) => this.#say(text, relevance),
      alert: (text, level, relevance) => {
        this.#say(text, relevance);
        this.#announce(text, level);
      },
      flash: (text, level) => {
        this.sayOrDrop(text);
        this.#announce(text, level);
      },
      flashSecret: (text) => {
        // A background job draws no banner, and its shell's line editor looks like a full-screen UI.
        if (isInBackground()) this.#screen.err(text);
        else this.sayOrDrop(text);
        this.#overlay.show(text, 'secret');
      },
      pin: (text, publicText) => this.#overlay.pin(text, publicText),
      remind: (topic, text) => this.#overlay.remind(topic, text),
      hideBanners: () => this.#overlay.hide(),
    };
  }

  /** Starts the overlay. Call it when the command starts. */
  start(command: WatchedCommand): void {
    this.#overlay.start(command);
  }

  /** Writes complete lines, unless the command shows a full-screen UI. */
  sayOrDrop(text: string): void {
    this.#isDrawn = this.#device.readsSingleKeysSync();
    if (!this.#isDrawn) this.#print(text);
  }

  /** Ends the overlay, and flushes the buffered messages. Call it when the command has ended. */
  end(): void {
    this.#overlay.end();
    this.#flush();
  }

  #say(text: string, { topic, isTransient }: Relevance = {}): void {
    if (topic !== undefined) this.#buffered = this.#buffered.filter((each) => each.topic !== topic);
    if (text === '') return;
    const mustQueue = this.#overlay.isHidden && this.#buffered.length > 0;
    if (!this.#checkDrawn() && !mustQueue) this.#print(text);
    else if (!(isTransient && this.#isBrief)) this.#buffer(text, topic);
  }

  #buffer(text: string, topic: string | undefined): void {
    if (this.#buffered.length < MAX_BUFFERED) this.#buffered.push({ text, topic });
    else this.#dropped += 1;
  }

  #flush(): void {
    for (const { text } of this.#buffered) this.#screen.err(text);
    if (this.#dropped > 0) this.#screen.err(`flyball: ${this.#dropped} more messages were dropped\n`);
    this.#buffered = [];
    this.#dropped = 0;
  }

  #checkDrawn(): boolean {
    if (!this.#isDrawn || performance.now() - this.#checkedAtMs > REUSE_MS) {
      this.#isDrawn = this.#device.readsSingleKeysSync();
      this.#checkedAtMs = performance.now();
    }
    return this.#isDrawn;
  }

  #print(text: string): void {
    // Old messages would confuse a prompt.
    if (!this.#overlay.isHidden) this.#flush();
    this.#screen.err(text);
  }

  /** Over a full-screen UI, a warning also rings the bell and becomes a desktop notification (OSC 9). */
  #announce(text: string, level: LogLevel | undefined): void {
    const isWarning = level === 'warn' || level === 'error';
    if (this.#isDrawn && isWarning) this.#screen.err(`\x1b]9;${toLines(text).join(' ')}\x07\x07`);
    // A message that was printed is shown too, because a UI may open just after it.
    this.#overlay.show(text, isWarning ? 'warning' : 'note');
  }
}
