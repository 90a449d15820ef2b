// Detects that nothing more happens in this process unless time passes.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import timers from 'node:timers/promises';
import { PendingWork } from './pending-work.ts';

// These copies stay real if a test fakes Node's timers.
const { setImmediate: nextTurn, setTimeout: pause } = timers;

/**
 * After this many checks, 1 ms apart, data that has not moved is assumed to wait for a paused reader. A count, unlike a
 * duration, does not run out while the process is not scheduled.
 */
const STALL_CHECKS = 300;

/** Sees the work that begins between its construction and `close`. */
export class IdleDetector {
  readonly #work = new PendingWork();
  readonly #probe = createSocket('udp4').unref();
  readonly #listening = once(this.#probe.bind(0, '127.0.0.1'), 'listening');
  /** For each transfer, how often it was found in the same state. */
  #checks = new Map<string, number>();
  #ownEvents = 0;
  /** The state in which the process was last found idle. */
  #idleState = '';

  /** Runs a few turns of the event loop, and resolves to whether they were empty and no work is pending. */
  async check(): Promise<boolean> {
    await this.#listening;
    if (!(await this.#isTurnEmpty())) return false;
    if (this.#work.isRunning) return pause(1, false);
    const state = this.#state;
    // Most timers only compute, so there is nothing to wait for.
    if (state === this.#idleState) return true;
    // Loopback delivers in order, so every connection that was opened or closed before is known once this arrives.
    this.#probe.send('.', this.#probe.address().port, '127.0.0.1');
    await once(this.#probe, 'message');
    // Some work, such as a write to an HTTP/2 stream, shows only in the following turn.
    if (!(await this.#isTurnEmpty()) || !(await this.#isTurnEmpty()) || this.#state !== state) return false;
    if (this.#isTransferring()) return pause(1, false);
    this.#idleState = state;
    return true;
  }

  close(): void {
    this.#probe.close();
    this.#work.close();
  }

  get #state(): string {
    return `${this.#work.events - this.#ownEvents} ${this.#work.traffic}`;
  }

  async #isTurnEmpty(): Promise<boolean> {
    const { events } = this.#work;
    await nextTurn();
    // The turn's own immediate is created and called.
    this.#ownEvents += 2;
    return this.#work.events === events + 2;
  }

  #isTransferring(): boolean {
    this.#checks = new Map(this.#work.transfers.map((each) => [each, (this.#checks.get(each) ?? 0) + 1]));
    return [...this.#checks.values()].some((checks) => checks < STALL_CHECKS);
  }
}
