// Runs a simulated fleet in child processes (generator.ts).

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { ROOT } from '../checkout.ts';
import type { FleetCounts } from '../churning-fleet.ts';
import { cpuMicros } from '../pinned-process.ts';
import type { Command } from './generator.ts';

/** A sidecar takes three file descriptors: one for each replica, and one for its lock. */
const MAX_SIDECARS = 5_000;

/** A large young generation, so that the garbage collector takes little of the machine's CPU. */
const NODE_FLAGS = ['--max-semi-space-size=64', '--max-old-space-size=8192'];

/** The load generators. Call one method at a time. Each resolves to the counts of the whole fleet. */
export class Generators {
  readonly #count: number;
  readonly #children: readonly ChildProcess[];

  /** The sidecars connect to the replicas at `addresses`. */
  constructor(addresses: readonly string[], count: number) {
    const program = join(ROOT, 'bench/churn/generator.ts');
    this.#count = count;
    const length = Math.ceil(count / MAX_SIDECARS);
    this.#children = Array.from({ length }, (_, at) =>
      fork(program, [`agent-${at}`, ...addresses], { execArgv: NODE_FLAGS }).once('exit', (code, signal) => {
        if (signal !== 'SIGTERM') throw new Error(`a load generator exited with ${code ?? signal}`);
      }),
    );
  }

  get cpuMicros(): number {
    return this.#children.reduce((sum, { pid = 0 }) => sum + cpuMicros(pid), 0);
  }

  /** Starts the sidecars. Each makes one call. */
  start(): Promise<FleetCounts> {
    return this.#send((at) => ({
      kind: 'start',
      count: Math.floor((this.#count + at) / this.#children.length),
    }));
  }

  /** Sets the calls per second of each sidecar, and the number of sidecars that are replaced each second. */
  run(callsPerSecond: number, churn: number): Promise<FleetCounts> {
    return this.#send(() => ({
      kind: 'run',
      callsPerSecond,
      replacedPerSecond: churn / this.#children.length,
    }));
  }

  count(): Promise<FleetCounts> {
    return this.#send(() => ({ kind: 'count' }));
  }

  /** Shuts all sidecars down cleanly, and ends the processes. */
  async close(): Promise<FleetCounts> {
    const counts = await this.#send(() => ({ kind: 'close' }));
    this.kill();
    return counts;
  }

  kill(): void {
    for (const child of this.#children) child.kill();
  }

  async #send(commandFor: (at: number) => Command): Promise<FleetCounts> {
    const sum = { made: 0, allowed: 0, denied: 0, alone: 0, started: 0, ended: 0, failedFirstCalls: 0 };
    const replies = this.#children.map((child, at) => {
      child.send(commandFor(at));
      return once(child, 'message');
    });
    for (const [counts] of await Promise.all(replies))
      for (const name of Object.keys(sum) as (keyof FleetCounts)[]) sum[name] += counts[name];
    return sum;
  }
}
