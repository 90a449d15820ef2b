// Measures how far a replica is behind its sidecars, and logs when an overload begins and ends.
//
// As in CoDel, only a standing delay counts: the minimum of several windows. A burst or a suspend delays at most two.

import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';

/** How often the lag of the event loop is sampled. */
const SAMPLE_MS = 1_000;

const WINDOW_MS = 5_000;
const WINDOWS = 3;

/** An overload begins at this standing delay. */
const OVERLOAD_MS = 200;

/** It ends after this long below that delay. Sidecars that have backed off may bring it back when they return. */
const RECOVERY_MS = 30_000;

/** A reported delay counts only if this many sidecars have it, because a sidecar or its network may be slow itself. */
const QUORUM = { fraction: 0.25, min: 2 };

/** A delay in milliseconds, by who observed it. */
type Delays = {
  /** The mean wait of a message in the work queue, plus the mean lag of the event loop. */
  readonly replica: number;
  /** The reply delay that a quorum of sidecars reports. It includes CPU throttling and unread sockets. */
  readonly sidecars: number;
};

/** How far a replica is behind. */
export type DelayStatus = {
  readonly standingMs: Delays;
  /** The overload, as of the last window that confirmed it, or undefined if there is none. */
  readonly overload: { readonly delayMs: number; readonly durationMs: number } | undefined;
};

const NO_DELAYS: Delays = { replica: 0, sidecars: 0 };

/** The standing delay of one replica. It is measured until `close`. */
export class OwnerDelay {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #timer: Timer;
  #sampledAtMs: number;
  #window: DelayWindow;
  #recent: readonly Delays[] = Array.from({ length: WINDOWS }, () => NO_DELAYS);
  #overload: { readonly sinceMs: number; readonly lastMs: number; readonly delayMs: number } | undefined;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
    this.#sampledAtMs = clock.nowMs();
    this.#window = new DelayWindow(this.#sampledAtMs);
    this.#timer = clock.every(SAMPLE_MS, () => this.#sample());
  }

  get status(): DelayStatus {
    const overload = this.#overload;
    return {
      standingMs: {
        replica: Math.min(...this.#recent.map(({ replica }) => replica)),
        sidecars: Math.min(...this.#recent.map(({ sidecars }) => sidecars)),
      },
      overload: overload && { delayMs: overload.delayMs, durationMs: overload.lastMs - overload.sinceMs },
    };
  }

  /** Records how long a stream waited for its turn. */
  recordWait(waitMs: number): void {
    this.#window.waits.add(waitMs);
  }

  /** Call for every report, with the delay of the last reply as that sidecar saw it, or 0 if it was timely. */
  recordReported(sidecar: string, delayMs: number): void {
    const { reported } = this.#window;
    reported.set(sidecar, Math.max(delayMs, reported.get(sidecar) ?? 0));
  }

  close(): void {
    this.#timer.cancel();
  }

  #sample(): void {
    const nowMs = this.#clock.nowMs();
    this.#window.lags.add(Math.max(0, nowMs - this.#sampledAtMs - SAMPLE_MS));
    this.#sampledAtMs = nowMs;
    if (nowMs < this.#window.endMs) return;
    this.#recent = [...this.#recent.slice(1), this.#window.delays];
    this.#window = new DelayWindow(nowMs);
    this.#updateOverload(nowMs);
  }

  #updateOverload(nowMs: number): void {
    const { replica, sidecars } = this.status.standingMs;
    const delayMs = Math.max(replica, sidecars);
    const overload = this.#overload;
    if (delayMs >= OVERLOAD_MS) {
      this.#overload = { sinceMs: overload?.sinceMs ?? nowMs, lastMs: nowMs, delayMs };
      if (overload === undefined)
        this.#log.warn('this replica is overloaded and replies late to sidecars: give it more CPU', {
          durationMs: delayMs,
        });
    } else if (overload !== undefined && nowMs - overload.lastMs >= RECOVERY_MS) {
      this.#overload = undefined;
      this.#log.info('this replica is no longer overloaded');
    }
  }
}

/** The measurements of a few seconds. */
class DelayWindow {
  readonly endMs: number;
  readonly waits = new Mean();
  readonly lags = new Mean();
  /** The longest delay of each sidecar. Counting reports instead would hide those that back off and report rarely. */
  readonly reported = new Map<string, number>();

  constructor(startMs: number) {
    this.endMs = startMs + WINDOW_MS;
  }

  get delays(): Delays {
    const quorum = Math.max(QUORUM.min, Math.ceil(QUORUM.fraction * this.reported.size));
    return {
      replica: Math.round(this.waits.value + this.lags.value),
      sidecars: Float64Array.from(this.reported.values()).sort().at(-quorum) ?? 0,
    };
  }
}

class Mean {
  #sum = 0;
  #count = 0;

  /** The mean, or 0 without samples. */
  get value(): number {
    return this.#sum / Math.max(1, this.#count);
  }

  add(sample: number): void {
    this.#sum += sample;
    this.#count += 1;
  }
}
