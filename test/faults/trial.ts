// Injects one fault while agents want five times their limit, and then checks the provider's meter.

import { expect, onTestFinished } from 'vitest';
import { preferredOwner, shardOf } from '../../core/lease/protocol/shard.ts';
import { type Allowed, excessOf } from '../../examples/provider/excess.ts';
import { until } from '../sidecar/until.ts';
import type { Answer } from './caller.ts';
import { type Cluster, monotonicMs, type Node, type Sidecar } from './cluster.ts';

/**
 * The limits of a trial. Each trial has its own tools, and therefore its own buckets. The first limit refills more
 * slowly than an owner fails over, which exposes a successor that starts with a full bucket.
 */
export const RATE: Allowed = { burst: 200, perSecond: 20 };
const COUNT = 60;
/** The usage that an owner stores in advance, and that is lost if the owner dies. */
const CHUNK = 2;
export const SLOTS = 3;

/**
 * The maximum in-flight calls per sidecar: enough to drain the bucket immediately, but few enough for a stalled sidecar
 * to catch up quickly.
 */
const MAX_OPEN = 300;

/** The tolerated slowdown relative to the machines on which the costs were measured. */
const SLOWEST = 5;

/** Long enough for simultaneous calls to overlap, even on a slow machine. */
const SLOW = { 'x-provider-think-ms': '1000' };

export function toPolicies({ burst, perSecond } = RATE): string {
  const rate = `{limit: ${perSecond}, window: 1s, burst: ${burst}}`;
  const count = `{limit: ${COUNT}, window: 744h}`;
  return `
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shared}
spec:
  failureMode: Closed
  limits:
  - {name: rate, match: {tools: [rate-*]}, per: [tool], unit: Requests, rates: [${rate}], onLimit: {action: Deny}}
  - {name: count, match: {tools: [count-*]}, per: [tool], unit: Requests, rates: [${count}], onLimit: {action: Deny}}
  - {name: slots, match: {tools: [slots-*]}, per: [tool], unit: Concurrency, max: ${SLOTS}, onLimit: {action: Deny}}
`;
}

/** The shard of these limits. */
export const SHARD = shardOf({ namespace: 'default', policy: 'shared' });

/** The allowed impact of a fault. */
export type Cost = {
  /** The time until calls of every sidecar are allowed again, counted from when `strike` has resolved. */
  readonly recoveryMs: number;
  /** Whether the owner is lost, along with any units that it had not returned. */
  readonly isOwnerLost: boolean;
};

/** The processes that a fault can target. */
export type Parts = {
  /** The owner of the limits. */
  readonly owner: Node;
  /** The sidecar with nine tenths of the demand. */
  readonly busy: Sidecar;
  /** Resolves once another sidecar allows a call that was sent after this function was called. */
  readonly goesOn: () => Promise<void>;
};

/**
 * Injects the fault under load, and asserts that:
 * - the limit was respected in every interval,
 * - every sidecar's calls are allowed again in time,
 * - every call was charged once, so the total of allowed calls equals the limit,
 * - all capacity that calls occupied is free again.
 */
export async function endure(
  cluster: Cluster,
  name: string,
  strike: (parts: Parts) => Promise<unknown>,
  { recoveryMs, isOwnerLost }: Cost,
): Promise<void> {
  const [rate, count, slots] = [`rate-${name}`, `count-${name}`, `slots-${name}`];
  const { sidecars } = cluster;
  const [busy, other] = sidecars as [Sidecar, Sidecar];
  const owner = await findOwner(cluster);
  const pass = (sidecar: Sidecar): Promise<unknown> =>
    until(
      () => sidecar.caller.call(count),
      ({ status }) => status === 200,
    );
  await Promise.all(sidecars.map(pass));
  await askAtOnce(sidecars, rate, RATE.burst);
  const stopLoad = startLoad(sidecars, rate);
  const open = sidecars.map(({ caller }) => caller.call(slots, SLOW));
  await strike({ owner, busy, goesOn: () => pass(other).then(() => undefined) });
  const healedMs = monotonicMs();
  await Promise.all(sidecars.map(pass));
  const tookMs = monotonicMs() - healedMs;
  await Promise.all(open);
  stopLoad();
  await until(
    () => askAtOnce(sidecars, slots, 2 * SLOTS, SLOW),
    (answers) => answers.filter(({ status }) => status === 200).length === SLOTS,
  );
  // A shard has no owner for a moment while it moves back to a recovered replica.
  await until(
    () => askAtOnce(sidecars, count, COUNT),
    (answers) => answers.every(({ status }) => status === 429),
  );
  expect(excessOf(cluster.arrivedAt(rate), RATE)).toBe(0);
  expect(tookMs).toBeLessThan(SLOWEST * recoveryMs);
  const counted = cluster.arrivedAt(count).length;
  expect(counted).toBeLessThanOrEqual(COUNT);
  expect(counted).toBeGreaterThanOrEqual(isOwnerLost ? COUNT - CHUNK : COUNT);
}

/** The owner of the limits, once ownership is stable. */
export async function findOwner(cluster: Cluster): Promise<Node> {
  const names = cluster.replicas.map(({ name }) => name);
  const preferred = preferredOwner(SHARD, names);
  const owner = await until(
    () => cluster.ownerOf(SHARD),
    (found) => found?.name === preferred,
  );
  return owner as Node; // The name always belongs to one of the replicas.
}

/**
 * Sends 100 calls per second, 90 of them to the first sidecar, until the returned function is called or the test ends.
 */
export function startLoad(sidecars: readonly Sidecar[], tool: string): () => void {
  let turn = 0;
  const open = new Map<Sidecar | undefined, number>();
  const call = async (sidecar: Sidecar | undefined): Promise<void> => {
    const before = open.get(sidecar) ?? 0;
    if (before === MAX_OPEN) return;
    open.set(sidecar, before + 1);
    await sidecar?.caller.call(tool);
    open.set(sidecar, (open.get(sidecar) ?? 0) - 1);
  };
  const timer = setInterval(() => {
    turn += 1;
    const [busy, ...others] = sidecars;
    for (let i = 0; i < 9; i++) void call(busy);
    void call(others[turn % others.length]);
  }, 100);
  const stop = (): void => clearInterval(timer);
  onTestFinished(stop);
  return stop;
}

/** Sends concurrent calls through all sidecars and returns the responses. */
export function askAtOnce(
  sidecars: readonly Sidecar[],
  tool: string,
  calls: number,
  headers = {},
): Promise<Answer[]> {
  const each = Math.ceil(calls / sidecars.length);
  return Promise.all(
    sidecars.flatMap(({ caller }) => Array.from({ length: each }, () => caller.call(tool, headers))),
  );
}
