// Shows urgent messages while a command has a full-screen UI: in the agent's status line if Flyball provides that, and
// otherwise in the window title and a banner. Each message is removed after a while, so that none goes stale.
// An approval request stays while its call waits, and the reminder of a policy error until the policy is fixed.

import type { Terminal } from '../command/command.ts';
import { errStyle } from '../command/output-style.ts';
import { isInBackground } from '../command/proc-stat.ts';
import { CLEAR_TITLE, toBanner, toLines, toPinnedRows, toRows, toTitle } from './banner.ts';
import type { TerminalDevice } from './terminal-device.ts';

const TICK_MS = 1_000;
const MESSAGE_TICKS = 30;

/** The ticks of a pause at which a message is drawn again. Some UIs repaint the whole screen a moment after a call. */
const REDRAW_TICKS: readonly number[] = [1, 3, 6];

/** After this many ticks without a read, the agent is assumed not to show its status line. */
const MAX_UNREAD_TICKS = 6;

/** The columns that an agent leaves free beside its status line. It truncates longer rows. */
const STATUS_MARGIN = 4;

/**
 * A part of the agent's own UI whose text Flyball supplies. Other programs of the user can read that text. Codex has
 * none, because its status line cannot show another program's text.
 */
export type StatusLine = {
  write(text: string): void;
  /** Whether the agent has read the text since the last call. */
  wasRead(): boolean;
};

/** The current figures of a run in one line. They take over the window title only if `isNearLimit`. */
export type RunStatus = { readonly text: string; readonly isNearLimit: boolean };

export type WatchedCommand = {
  /** Whether the command has no call in progress. */
  isIdle(): boolean;
  status?(): RunStatus | undefined;
  readonly statusLine?: StatusLine | undefined;
  /** If true, neither the window title nor the terminal's size is changed. */
  readonly isBannerOnly?: boolean;
};

/** A secret appears only in a banner, which other programs cannot read. */
export type MessageKind = 'note' | 'warning' | 'secret';

export type OverlayScreen = Pick<Terminal, 'env' | 'err' | 'errColumns'>;

type Message = { readonly lines: readonly string[]; readonly kind: MessageKind; ticksLeft: number };
type Pin = { readonly lines: readonly string[]; readonly publicLines: readonly string[] };
type Frame = { readonly rows: readonly string[]; readonly title?: string | undefined };

const EMPTY: Frame = { rows: [] };

/** Shows the latest message, secret and pin, between `start` and `end`. */
export class Overlay {
  readonly #screen: OverlayScreen;
  readonly #device: TerminalDevice;
  #command: WatchedCommand | undefined;
  #timer: NodeJS.Timeout | undefined;
  #message: Message | undefined;
  #secret: Message | undefined;
  #pins: readonly Pin[] = [];
  readonly #reminders = new Map<string, readonly string[]>();
  #idleTicks = 0;
  #unreadTicks = 0;
  #isHidden = false;
  #isDrawing = false;
  #drawn = EMPTY;
  /** The last frame that was drawn, or skipped because there was no full-screen UI. */
  #handled = JSON.stringify(EMPTY);

  constructor(screen: OverlayScreen, device: TerminalDevice) {
    this.#screen = screen;
    this.#device = device;
  }

  get isHidden(): boolean {
    return this.#isHidden;
  }

  start(command: WatchedCommand): void {
    this.#command = command;
    this.#timer = setInterval(() => this.#tick(), TICK_MS).unref();
    this.#update();
  }

  /** Replaces the previous message. Only a secret replaces a secret, because the person may still be typing it. */
  show(text: string, kind: MessageKind): void {
    const message = { lines: toLines(text), kind, ticksLeft: MESSAGE_TICKS };
    if (kind === 'secret') this.#secret = message;
    else this.#message = message;
    this.#idleTicks = 0;
    this.#update(true);
  }

  /** See `Terminal.pin`. */
  pin(text: string, publicText: string): () => void {
    const pin = { lines: toLines(text), publicLines: toLines(publicText) };
    this.#pins = [...this.#pins, pin];
    this.#update();
    return () => {
      this.#pins = this.#pins.filter((each) => each !== pin);
      this.#update();
    };
  }

  /** See `Terminal.remind`. */
  remind(topic: string, text: string | undefined): void {
    this.#reminders.set(topic, text === undefined ? [] : toLines(text));
  }

  /** See `Terminal.hideBanners`. */
  hide(): () => void {
    this.#isHidden = true;
    this.#release();
    return () => {
      [this.#isHidden, this.#idleTicks] = [false, 0];
    };
  }

  end(): void {
    clearInterval(this.#timer);
    this.#command = undefined;
    // The saved title is that of the command, which has ended.
    if (this.#drawn.title !== undefined) this.#screen.err(toTitle(undefined, true) + CLEAR_TITLE);
    this.#drawn = EMPTY;
  }

  #tick(): void {
    if (this.#isHidden) return;
    this.#idleTicks = this.#command?.isIdle() ? this.#idleTicks + 1 : 0;
    this.#unreadTicks = this.#command?.statusLine?.wasRead() ? 0 : this.#unreadTicks + 1;
    if (this.#message !== undefined && --this.#message.ticksLeft === 0) this.#message = undefined;
    if (this.#secret !== undefined && --this.#secret.ticksLeft === 0) this.#secret = undefined;
    // The command's output may scroll a pinned banner away at any time.
    this.#update(this.#pins.length > 0 || REDRAW_TICKS.includes(this.#idleTicks));
  }

  #update(mustRedraw = false): void {
    this.#command?.statusLine?.write(this.#toStatusText());
    const frame = this.#toFrame();
    const isVisible = frame.rows.length > 0 || frame.title !== undefined;
    const isDue = (mustRedraw && isVisible) || JSON.stringify(frame) !== this.#handled;
    if (isDue && !this.#isDrawing && this.#hasScreen()) void this.#draw();
  }

  #hasScreen(): boolean {
    return this.#command !== undefined && !this.#isHidden && !isInBackground();
  }

  async #draw(): Promise<void> {
    this.#isDrawing = true;
    const isFullScreen = (await this.#device.readsSingleKeys()) && this.#hasScreen();
    const [earlier, frame] = [this.#drawn, this.#toFrame()];
    this.#handled = JSON.stringify(frame);
    if (isFullScreen) {
      this.#drawn = frame;
      this.#screen.err(
        toBanner(frame.rows, errStyle(this.#screen).columns, earlier.rows.length) +
          toTitle(frame.title, earlier.title !== undefined),
      );
      // Only the command knows what the banner has covered.
      const isRemoved = frame.rows.length === 0 && earlier.rows.length > 0;
      if (isRemoved && !this.#command?.isBannerOnly) await this.#device.repaint();
    } else this.#release();
    this.#isDrawing = false;
  }

  /** Restores the title. It erases no rows, because the screen may now show something else. */
  #release(): void {
    if (this.#drawn.title !== undefined) this.#screen.err(toTitle(undefined, true));
    this.#drawn = EMPTY;
  }

  #toFrame(): Frame {
    const { columns } = errStyle(this.#screen);
    const [pin, message] = [this.#pins.at(-1), this.#message];
    const secret = toRows(this.#secret?.lines ?? [], columns);
    if (this.#command?.statusLine !== undefined && this.#unreadTicks < MAX_UNREAD_TICKS)
      return { rows: secret };
    // A warning may be about the same request as the pinned banner.
    const below = message === undefined || (pin && message.kind === 'warning') ? [] : message.lines;
    const rows = [...toPinnedRows(pin?.lines ?? [], columns), ...toRows(below, columns), ...secret];
    return { rows, title: this.#command?.isBannerOnly ? undefined : this.#toTitleText() };
  }

  #toTitleText(): string | undefined {
    const status = this.#command?.status?.();
    return this.#publicLines()[0] ?? (status?.isNearLimit ? status.text : undefined);
  }

  #toStatusText(): string {
    const urgent = toRows(this.#publicLines(), Math.max(1, errStyle(this.#screen).columns - STATUS_MARGIN));
    return [...urgent.map((row) => `\x1b[7m${row}\x1b[0m`), this.#command?.status?.()?.text ?? ''].join('\n');
  }

  #publicLines(): readonly string[] {
    return this.#pins.at(-1)?.publicLines ?? this.#message?.lines ?? [...this.#reminders.values()].flat();
  }
}
