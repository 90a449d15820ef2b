// Detects that nothing more happens in this process unless time passes.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { PendingWork } from './pending-work.ts';

/**
 * After this many checks, 1 ms apart, data that has not moved is assumed to wait for a paused reader. A count, unlike a
 * duration, does not run out while the process is not scheduled.
 */
const STALL_CHECKS = 300;

export class IdleDetector {
  readonly #work = new PendingWork();
  readonly #probe = createSocket('udp4').unref();
  readonly #listening = once(this.#probe.bind(0, '127.0.0.1'), 'listening');
  /** For each transfer, how often it was found in the same state. */
  #checks = new Map<string, number>();

  /** Runs a few turns of the event loop, and resolves to whether they were empty and no work is pending. */
  async check(): Promise<boolean> {
    await this.#listening;
    if (!(await this.#isTurnEmpty())) return false;
    if (this.#work.isRunning || this.#isTransferring()) return pause(1, false);
    const { callbacks } = this.#work;
    // Loopback delivers in order, so every connection that was opened or closed before is known once this arrives.
    this.#probe.send('.', this.#probe.address().port, '127.0.0.1');
    await once(this.#probe, 'message');
    return (
      this.#work.callbacks === callbacks &&
      (await this.#isTurnEmpty()) &&
      (await this.#isTurnEmpty()) &&
      !this.#work.isRunning &&
      !this.#isTransferring()
    );
  }

  close(): void {
    this.#probe.close();
    this.#work.close();
  }

  async #isTurnEmpty(): Promise<boolean> {
    const { callbacks } = this.#work;
    await nextTurn();
    return this.#work.callbacks === callbacks + 1;
  }

  #isTransferring(): boolean {
    this.#checks = new Map(this.#work.transfers.map((each) => [each, (this.#checks.get(each) ?? 0) + 1]));
    return [...this.#checks.values()].some((checks) => checks < STALL_CHECKS);
  }
}
