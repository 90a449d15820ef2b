// Runs all measurements of one gateway.

import { mkdirSync, rmSync } from 'node:fs';
import { createProvider } from '../../examples/provider/provider.ts';
import { toBehaviour } from './calls.ts';
import type { Gateway } from './gateway.ts';
import { type Latency, measureLatency } from './latency.ts';
import { type Books, play } from './play.ts';
import { type Memory, RunningGateway } from './running-gateway.ts';
import type { Scenario } from './scenarios.ts';

/** The test conditions, which are the same for every gateway. */
export type Terms = {
  readonly scenarios: readonly Scenario[];
  readonly budgetTokens: number;
  readonly seed: number;
  readonly latencyCalls: number;
};

export type Figures = {
  readonly versions: string;
  /** The result of each scenario, in scenario order. */
  readonly books: readonly Books[];
  readonly latency: Latency;
  /** The peak measured after any scenario. */
  readonly memory: Memory;
};

export type Trial = { readonly gateway: Pick<Gateway, 'name' | 'promisedCalls'> } & (
  | ({ readonly kind: 'measured' } & Figures)
  | { readonly kind: 'not run'; readonly reason: string }
);

/**
 * Runs all measurements of a gateway. Never rejects, and leaves no process running. `folder` is emptied first, and
 * receives the configuration and the logs.
 */
export async function tryGateway(gateway: Gateway, terms: Terms, folder: string): Promise<Trial> {
  const provider = await createProvider({ behaviour: toBehaviour });
  let running: RunningGateway | undefined;
  try {
    const versions = gateway.versions();
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    const { scenarios, budgetTokens, seed, latencyCalls } = terms;
    const deployment = await gateway.deploy({ folder, providerUrl: provider.url, budgetTokens });
    running = new RunningGateway(deployment, folder);
    await running.start();
    const direct = { baseUrl: provider.openaiBaseUrl, budget: 'latency' };
    // Warm up: the first calls of an instance load code and open connections, which must not affect a scenario.
    for (const agent of deployment.instances.keys()) {
      await measureLatency(running.targetOf(agent, 'start'), direct, 1);
    }
    const books: Books[] = [];
    let memory = running.memory();
    for (const scenario of scenarios) {
      books.push(await play(scenario, { gateway: running, meter: provider.meter, budgetTokens, seed }));
      const now = running.memory();
      if (now.allBytes > memory.allBytes) memory = now;
    }
    // Use the instance that was not killed, because it is already warmed up.
    const latency = await measureLatency(running.targetOf(1, 'latency'), direct, latencyCalls);
    return { gateway, kind: 'measured', versions, books, latency, memory };
  } catch (cause) {
    return { gateway, kind: 'not run', reason: cause instanceof Error ? cause.message : String(cause) };
  } finally {
    await running?.close();
    await provider.close();
  }
}
