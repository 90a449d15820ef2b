// Agents that spend from a large and a small budget during a fault, then pause so that the accounting can be checked.

import { expect } from 'vitest';
import { excessOf, toArrived } from '../examples/provider/excess.ts';
import { Auditor, type Books, unexplainedOf } from './books.ts';
import type { Installation } from './installation.ts';
import type { SpenderState } from './programs/spender.ts';

/** The program to pass to `Installation.create`. */
export const SPENDER = { 'example.com/spender:1': 'e2e/programs/spender.ts' };

/** The amounts of manifests/spenders.yaml, in millionths of a dollar. */
export const BUDGETS = { large: 20_000e6, small: 20e6 } as const;
const RATE = { burst: 5, perSecond: 2 };

type Budget = keyof typeof BUDGETS;

/** Calls per second for each pod and budget. Matches manifests/spenders.yaml. */
export const CALLS_PER_S = 0.5;

/**
 * The cost of an operation. `over` is the amount by which the meter has exceeded the rate limit and the small budget so
 * far.
 */
export type Cost = Readonly<Record<Budget, Books>> & {
  readonly failedCalls: number;
  readonly failedUnderBudgets: number;
  readonly over: { readonly rate: number; readonly small: number };
};

type Failures = Pick<SpenderState, 'failed' | 'failedUnderBudgets'>;

const PATIENCE = { timeout: 120_000, interval: 1_000 };

export class Spenders {
  readonly #flyball: Installation;
  readonly #auditors: Readonly<Record<Budget, Auditor>>;
  /** The last known state of each pod, including terminated pods. */
  readonly #states = new Map<string, SpenderState>();

  private constructor(flyball: Installation) {
    this.#flyball = flyball;
    const auditorOf = (budget: Budget) => new Auditor(flyball, budget, () => this.#metered(budget));
    this.#auditors = { large: auditorOf('large'), small: auditorOf('small') };
  }

  /** Applies the budgets. No agent runs until `scale` is called. */
  static async create(flyball: Installation): Promise<Spenders> {
    await flyball.apply('spenders.yaml');
    await flyball.kubectl('wait', 'frlp/money', '-n', 'bank', '--for=condition=Accepted', '--timeout=2m');
    return new Spenders(flyball);
  }

  /** Resolves once this many pods are ready. */
  async scale(replicas: number): Promise<void> {
    await this.#flyball.kubectl('scale', 'deployment/spender', '-n', 'bank', `--replicas=${replicas}`);
    await this.#untilReady();
  }

  /** Spends during an operation and until all limits allow calls again, then pauses and audits the budgets. */
  async during(operation: () => Promise<unknown>): Promise<Cost> {
    await this.#setRate(CALLS_PER_S);
    const failedBefore = this.#failures;
    await this.#untilSpending();
    await operation();
    await this.#untilReady();
    await this.#untilSpending();
    await this.#setRate(0);
    return this.#audit(failedBefore);
  }

  /**
   * Runs one short-lived agent after another during an operation. Resolves to their number once all have ended, and
   * counts their failed calls.
   */
  async amongJobs(operation: () => Promise<unknown>): Promise<number> {
    const pods = (...flags: readonly string[]) => this.#pods('job-name=short', ...flags);
    const count = async (phase: string) => (await pods(`--field-selector=status.phase${phase}`)).length;
    await this.#flyball.apply('spender-jobs.yaml');
    await expect.poll(() => count('=Succeeded'), PATIENCE).toBeGreaterThan(0);
    await operation();
    // A parallelism of 0 would delete the running pod, and its log with it. An orphan runs to its end.
    await this.#flyball.kubectl('delete', 'job/short', '-n', 'bank', '--cascade=orphan');
    await expect.poll(() => count('!=Succeeded'), PATIENCE).toBe(0);
    const ended = await pods();
    for (const pod of ended) await this.#follow(pod);
    await this.#flyball.kubectl('delete', 'pods', '-n', 'bank', '-l', 'job-name=short');
    return ended.length;
  }

  /** Spends quickly until the small budget denies every pod's calls, then audits the budgets. */
  async exhaustSmallBudget(): Promise<Cost> {
    const failedBefore = this.#failures;
    const isExhausted = async () => (await this.#setRate(10)).every((state) => state.isExhausted);
    await expect.poll(isExhausted, { ...PATIENCE, timeout: 300_000, interval: 3_000 }).toBe(true);
    await this.#setRate(0);
    return this.#audit(failedBefore);
  }

  /** Call before the pods on a node are evicted, so that their failed calls count. Resolves once they have ended. */
  async followPodsOn(node: string): Promise<void> {
    for (const pod of await this.#pods('app=spender', `--field-selector=spec.nodeName=${node}`))
      await this.#follow(pod);
  }

  /** The name of the operator that owns both budgets. */
  async owner(): Promise<string> {
    return (await this.#auditors.large.view()).owner;
  }

  get #failures(): Failures {
    const sumOf = (field: keyof Failures) =>
      [...this.#states.values()].reduce((sum, state) => sum + state[field], 0);
    return { failed: sumOf('failed'), failedUnderBudgets: sumOf('failedUnderBudgets') };
  }

  async #audit(failedBefore: Failures): Promise<Cost> {
    const [large, small] = await Promise.all([this.#auditors.large.audit(), this.#auditors.small.audit()]);
    const calls = (await this.#flyball.meter()).arrivals
      .filter(({ account }) => account === 'spender-rate')
      .map(toArrived);
    const over = {
      rate: excessOf(calls, RATE),
      small: Math.max(0, (await this.#metered('small')) - BUDGETS.small),
    };
    const { failed, failedUnderBudgets } = this.#failures;
    return {
      large,
      small,
      over,
      failedCalls: failed - failedBefore.failed,
      failedUnderBudgets: failedUnderBudgets - failedBefore.failedUnderBudgets,
    };
  }

  /** What the provider has billed under a budget, in millionths of a dollar. */
  async #metered(budget: Budget): Promise<number> {
    return (await this.#flyball.meter()).accounts[`spender-${budget}`]?.costMicros ?? 0;
  }

  /** Reads a pod's final state from its log. Resolves once the agent has ended. */
  async #follow(pod: string): Promise<void> {
    const log = await this.#flyball.kubectl('logs', pod, '-n', 'bank', '-c', 'agent', '--follow');
    this.#states.set(pod, JSON.parse(log.trimEnd().split('\n').at(-1) ?? ''));
  }

  async #untilReady(): Promise<void> {
    await this.#flyball.kubectl('rollout', 'status', 'deployment/spender', '-n', 'bank', '--timeout=3m');
  }

  async #untilSpending(): Promise<void> {
    const calls = async (): Promise<number[]> => {
      const { accounts } = await this.#flyball.meter();
      return ['large', 'small', 'rate'].map((limit) => accounts[`spender-${limit}`]?.calls ?? 0);
    };
    const before = await calls();
    const hasRisen = async () => (await calls()).every((count, at) => count >= (before[at] ?? 0) + 3);
    await expect.poll(hasRisen, PATIENCE).toBe(true);
  }

  async #pods(selector: string, ...flags: readonly string[]): Promise<string[]> {
    const path = 'jsonpath={.items[*].metadata.name}';
    return (await this.#flyball.kubectl('get', 'pods', '-n', 'bank', '-l', selector, '-o', path, ...flags))
      .split(' ')
      .filter(Boolean);
  }

  async #setRate(perSecond: number): Promise<SpenderState[]> {
    const set = async (pod: string): Promise<SpenderState> => {
      const path = `/api/v1/namespaces/bank/pods/${pod}:8081/proxy/rate/${perSecond}`;
      const state: SpenderState = JSON.parse(await this.#flyball.kubectl('get', '--raw', path));
      this.#states.set(pod, state);
      return state;
    };
    return Promise.all((await this.#pods('app=spender')).map(set));
  }
}

/** Fails if a limit was exceeded, or unless the meter and the listed write-offs explain all usage of both budgets. */
export function expectBalanced({ large, small, over }: Cost): void {
  expect(over).toEqual({ rate: 0, small: 0 });
  const unexplained = { large: unexplainedOf(large), small: unexplainedOf(small) };
  expect(unexplained, JSON.stringify({ large, small })).toEqual({ large: 0, small: 0 });
}
