// Virtual time for sidecars, replicas and mock providers that run in the test's process and talk over real sockets.
//
// Invariant: time stands still while the process has anything to do. When it is idle, the callers of `idle` continue.
// If there are none, the clock moves to its next timer. So work takes no time, however slow the machine is, and a wait
// takes no real time.

import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll } from 'vitest';
import { sleep } from '../../lib/runtime/wait.ts';
import { IdleDetector } from './idle-detector.ts';
import { setTestClock } from './test-clock.ts';
import { VirtualClock } from './virtual-clock.ts';

/** One round of every periodic report and save. settled.test.ts fails if a round takes longer. */
const ROUND_MS = 5_000;

class Scheduler {
  readonly clock: VirtualClock;
  readonly #detector = new IdleDetector();
  readonly #waiting: (() => void)[] = [];
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(clock: VirtualClock) {
    this.clock = clock;
    this.#running = this.#run();
  }

  idle(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    this.#detector.close();
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      if (!(await this.#detector.check())) continue;
      if (this.#waiting.length > 0) this.#waiting.shift()?.();
      else if (Number.isFinite(this.clock.nextMs)) this.#runDue();
      else await pause(1);
    }
  }

  #runDue(): void {
    do this.clock.runNext();
    while (this.clock.nextMs <= this.clock.nowMs());
  }
}

let active: Scheduler | undefined;

/**
 * Runs the tests of this file, or of this `describe` block, in virtual time. Call it before their other hooks. The
 * fixtures then use the returned clock, which is not reset between tests.
 *
 * Such a test must not wait for another process that keeps running, or for a real timer such as an SDK's backoff or a
 * socket's timeout.
 *
 * @example
 * const clock = useVirtualTime();
 * it('refills a rate', async () => {
 *   const governed = await startGoverned({ policies });
 *   await advance(60_000);
 * });
 */
export function useVirtualTime(wallMs?: number): VirtualClock {
  const clock = new VirtualClock(wallMs);
  beforeAll(() => start(clock));
  afterAll(stop);
  return clock;
}

/** Like `useVirtualTime`, for a test that needs a new clock for each of its scenarios. */
export async function inVirtualTime(
  wallMs: number,
  run: (clock: VirtualClock) => Promise<void>,
): Promise<void> {
  const clock = new VirtualClock(wallMs);
  start(clock);
  try {
    await run(clock);
  } finally {
    await stop();
  }
}

/** Resolves when every message has been handled and every file operation has ended. No time passes. */
export function idle(): Promise<void> {
  return scheduler().idle();
}

/** Lets exactly this much time pass, and resolves when everything that is due by then has happened. */
export async function advance(ms: number): Promise<void> {
  if (ms > 0) await sleep(scheduler().clock, ms);
  await idle();
}

/**
 * Resolves when policies are applied, reports are acknowledged and usage is saved, unless a fault prevents it. Reports
 * are periodic, so five seconds pass.
 */
export function settled(): Promise<void> {
  return advance(ROUND_MS);
}

function start(clock: VirtualClock): void {
  if (active !== undefined) throw new Error('this test already runs in virtual time');
  setTestClock(clock);
  active = new Scheduler(clock);
}

async function stop(): Promise<void> {
  await active?.stop();
  active = undefined;
  setTestClock(undefined);
}

function scheduler(): Scheduler {
  if (active === undefined) throw new Error('this test runs in real time: call useVirtualTime() in its file');
  return active;
}
