// A running gateway, and the faults that are injected in the same way into every gateway.

import { setTimeout as pause } from 'node:timers/promises';
import type { Deployment } from './gateway.ts';
import { type Command, type Program, startProgram } from './program.ts';
import { FROZEN_MS } from './scenarios.ts';
import type { Target } from './send.ts';

/** Resident bytes. */
export type Memory = { readonly instanceBytes: number; readonly allBytes: number };

export class RunningGateway {
  readonly #deployment: Deployment;
  readonly #folder: string;
  readonly #programs = new Map<Command, Program>();

  constructor(deployment: Deployment, folder: string) {
    this.#deployment = deployment;
    this.#folder = folder;
  }

  /** Starts the gateway's programs. If this rejects, call `close` to stop those that did start. */
  async start(): Promise<void> {
    for (const command of this.#deployment.shared) await this.#start(command);
    const starts = this.#deployment.instances.map((command) => this.#start(command));
    await Promise.allSettled(starts);
    await Promise.all(starts);
  }

  /** Agents are assigned to the instances round-robin, and each stays with its instance. */
  targetOf(agent: number, budget: string): Target {
    const { instances } = this.#deployment;
    return { baseUrl: instances[agent % instances.length]?.baseUrl(budget) ?? '', budget };
  }

  /** Freezes the programs that the instances share. Resolves when they run again. */
  async freeze(): Promise<void> {
    const shared = this.#programsOf(this.#deployment.shared);
    for (const program of shared) program.freeze();
    await pause(FROZEN_MS);
    for (const program of shared) program.resume();
  }

  /** Kills the first instance. Resolves when it is ready again. */
  async kill(): Promise<void> {
    for (const command of this.#deployment.instances.slice(0, 1)) {
      await this.#programs.get(command)?.kill();
      await this.#start(command);
    }
  }

  /** The memory of the larger instance, and of all programs together. */
  memory(): Memory {
    const instances = this.#programsOf(this.#deployment.instances).map((program) => program.memoryBytes());
    const shared = this.#programsOf(this.#deployment.shared).map((program) => program.memoryBytes());
    const allBytes = [...instances, ...shared].reduce((sum, bytes) => sum + bytes, 0);
    return { instanceBytes: Math.max(...instances), allBytes };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#programs.values()].map((program) => program.kill()));
  }

  async #start(command: Command): Promise<void> {
    this.#programs.set(command, await startProgram(command, this.#folder));
  }

  #programsOf(commands: readonly Command[]): readonly Program[] {
    return commands.flatMap((command) => this.#programs.get(command) ?? []);
  }
}
