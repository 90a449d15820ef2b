// Samples policy statuses and the provider's meter, and finds cases where the meter contradicts `Enforced=True`.

import { setTimeout as pause } from 'node:timers/promises';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import { type Allowed, excessOf, toArrived } from '../../examples/provider/excess.ts';
import type { Arrival } from '../../examples/provider/meter.ts';
import { conditionOf, type Resource } from '../../operator/kube/api/resource.ts';
import type { Installation } from '../installation.ts';

/** A policy's guarantee: its bucket, and the pods that it selects, identified by provider account. */
export type Promised = Allowed & { selects(account: string): boolean };

type Sample = {
  readonly wallMs: number;
  /** Keyed by policy name. */
  readonly statuses: ReadonlyMap<string, Resource>;
  /** The provider's time of the newest call, read after the statuses. */
  readonly meterMs: number;
};

/** How long a change may take to show in a status, on a busy machine. Newer calls are checked by later samples. */
const LAG_MS = 8_000;

/** Samples from construction until `stop`. */
export class StatusSamples {
  /** One line for each sample with a `True` that the meter contradicts. */
  readonly contradictions: string[] = [];
  readonly #flyball: Installation;
  readonly #samples: Sample[] = [];
  /** The time up to which each policy's calls have been checked. */
  readonly #judgedMs = new Map<string, number>();
  readonly #promises: Map<string, Promised>;
  /** Creation times of pods created while no operator was running, keyed by account. */
  readonly #unseenMs = new Map<string, number>();
  readonly #ended: Promise<void>;
  #isStopping = false;

  constructor(flyball: Installation, promises: Readonly<Record<string, Promised>>) {
    this.#flyball = flyball;
    this.#promises = new Map(Object.entries(promises));
    this.#ended = this.#run();
  }

  /** The status in the newest sample. */
  statusOf(policy: string): Resource {
    return this.#samples.at(-1)?.statuses.get(policy) ?? {};
  }

  /** The time up to which the policy's calls were checked, in milliseconds since 1970. */
  judgedMsOf(policy: string): number {
    return this.#judgedMs.get(policy) ?? 0;
  }

  /** Records a pod created during an outage. Only later confirmations apply to it. */
  createdInOutage(account: string): void {
    this.#unseenMs.set(account, Date.now());
  }

  /** Rejects if a sample could not be taken. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#ended;
  }

  async #run(): Promise<void> {
    for (; !this.#isStopping; await pause(1_000)) {
      const wallMs = Date.now();
      const { items } = JSON.parse(await this.#flyball.kubectl('get', 'frlp,cfrlp', '-A', '-o', 'json'));
      const rows = listOf(items).map(mapOf);
      const statuses = new Map(rows.map((row) => [String(mapOf(row.metadata).name), mapOf(row.status)]));
      const { arrivals } = await this.#flyball.meter();
      this.#samples.push({ wallMs, statuses, meterMs: arrivals.at(-1)?.atMs ?? 0 });
      for (const [policy, promised] of this.#promises) this.#judge(policy, promised, arrivals);
    }
  }

  /** If the newest sample has a fresh `Enforced=True`, checks all calls made since the status last became True. */
  #judge(policy: string, promised: Promised, arrivals: readonly Arrival[]): void {
    const isTrue = ({ statuses }: Sample): boolean =>
      conditionOf(statuses.get(policy) ?? {}, 'Enforced').status === 'True';
    const run = this.#samples.slice(this.#samples.findLastIndex((sample) => !isTrue(sample)) + 1);
    const nowMs = run.at(-1)?.wallMs ?? 0;
    const confirmedMs = Date.parse(String(this.statusOf(policy).lastConfirmedTime));
    // The newest call of the first sample may be from before its `True`.
    const [, first] = run;
    const last = run.findLast(({ wallMs }) => wallMs <= nowMs - LAG_MS);
    if (first === undefined || last === undefined || !(nowMs - confirmedMs <= 60_000)) return;
    const calls = arrivals
      .filter(({ account }) => promised.selects(account) && (this.#unseenMs.get(account) ?? 0) < confirmedMs)
      .map(toArrived)
      .filter(({ sentMs, arrivedMs }) => sentMs > first.meterMs && arrivedMs <= last.meterMs);
    const over = excessOf(calls, promised);
    if (over > 0) this.contradictions.push(`${new Date(nowMs).toISOString()} ${policy}: ${over} calls over`);
    if (last.wallMs > first.wallMs) this.#judgedMs.set(policy, last.wallMs);
  }
}
