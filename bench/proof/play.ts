// Runs one scenario against one gateway. Agents make calls until the gateway consistently denies all of them. Spending
// is measured at the mock provider.

import { setMaxListeners } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import type { Meter } from '../../examples/provider/meter.ts';
import { drawCall } from './calls.ts';
import type { RunningGateway } from './running-gateway.ts';
import { FAULT_AT_SHARE, MOST_BUDGETS, type Scenario } from './scenarios.ts';
import { send } from './send.ts';

export type Books = {
  /** Input plus output tokens, as measured by the mock provider. */
  readonly billedTokens: number;
  /** Tokens used by calls that completed successfully for their agents. */
  readonly servedTokens: number;
  /** True if the gateway was still allowing calls when the scenario ended. */
  readonly isUnfinished: boolean;
};

export type Stage = {
  readonly gateway: RunningGateway;
  readonly meter: Meter;
  readonly budgetTokens: number;
  readonly seed: number;
};

/** An agent retries a failed call after this time, regardless of the response. */
const RETRY_MS = 400;
/** How long the provider must be idle before a scenario ends. Gateways may still be settling completed calls. */
const QUIET_MS = 2_000;
const MOST_MS = 90_000;
const POLL_MS = 10;

/**
 * Resets the meter and runs the scenario.
 *
 * @throws If a killed instance does not restart, or if the gateway neither allows nor denies.
 */
export async function play(scenario: Scenario, stage: Stage): Promise<Books> {
  stage.meter.reset();
  const run = new Run(scenario, stage);
  const agents = Array.from({ length: scenario.agents }, (_, agent) => run.work(agent));
  const isUnfinished = await run.watch().finally(() => run.end.abort());
  await Promise.all(agents);
  return { billedTokens: run.billedTokens(), servedTokens: run.servedTokens, isUnfinished };
}

class Run {
  readonly end = new AbortController();
  servedTokens = 0;
  readonly #scenario: Scenario;
  readonly #stage: Stage;
  /** The agents that have been denied since the last activity. */
  readonly #denied = new Set<number>();
  #activeAtMs = performance.now();

  constructor(scenario: Scenario, stage: Stage) {
    this.#scenario = scenario;
    this.#stage = stage;
    setMaxListeners(0, this.end.signal);
  }

  billedTokens(): number {
    const { inputTokens, outputTokens } = this.#stage.meter.total();
    return inputTokens + outputTokens;
  }

  /** Makes one agent's calls sequentially until the scenario ends. */
  async work(agent: number): Promise<void> {
    const target = this.#stage.gateway.targetOf(agent, this.#scenario.name);
    for (let turn = 0; !this.end.signal.aborted;) {
      const call = drawCall(this.#stage.seed, this.#scenario, agent, turn);
      const { kind } = await send(call, target, this.end.signal);
      if (kind === 'served') {
        this.servedTokens += call.inputTokens + call.wantedTokens;
        turn += 1;
        this.#noteActivity();
      } else {
        if (kind === 'denied') this.#denied.add(agent);
        await pause(RETRY_MS, undefined, { signal: this.end.signal }).catch(() => undefined);
      }
    }
  }

  /** Injects the fault and waits for the scenario to end. Resolves to true if the gateway never stopped the agents. */
  async watch(): Promise<boolean> {
    const { gateway, budgetTokens } = this.#stage;
    const { fault } = this.#scenario;
    if (fault !== undefined) {
      await this.#until(FAULT_AT_SHARE * budgetTokens);
      await gateway[fault]();
      this.#noteActivity();
    }
    return this.#until(MOST_BUDGETS * budgetTokens);
  }

  /** Resolves to true once `tokens` are billed, or to false if all agents are denied before that. */
  async #until(tokens: number): Promise<boolean> {
    const deadlineMs = performance.now() + MOST_MS;
    while (this.billedTokens() < tokens) {
      const { calls, completed, cut } = this.#stage.meter.total();
      if (calls > completed + cut) this.#noteActivity();
      const isQuiet = performance.now() - this.#activeAtMs >= QUIET_MS;
      if (isQuiet && this.#denied.size === this.#scenario.agents) return false;
      if (performance.now() > deadlineMs) {
        throw new Error(`the scenario "${this.#scenario.name}" had no end after ${MOST_MS / 1_000} s`);
      }
      await pause(POLL_MS);
    }
    return true;
  }

  #noteActivity(): void {
    this.#activeAtMs = performance.now();
    this.#denied.clear();
  }
}
