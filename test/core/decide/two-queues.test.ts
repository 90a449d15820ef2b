// Calls that need several limits, each of which is saturated by calls that need only that limit.

import { expect, it } from 'vitest';
import type { Unit } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type { ReservationId } from '../../../core/chain/engine.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import { costOf, createCall, createRule } from '../sample-rules.ts';
import { createDecider } from './obedient-callers.ts';

const RUN_MS = 30_000;

/**
 * Allows one call every `everyMs`: either a rate with a burst of one, or a concurrency of one with calls of that
 * duration.
 */
type Limit = { readonly unit: Unit; readonly everyMs: number };

/** A group of clients that each call again as soon as they get a response. */
type Party = {
  readonly needs: readonly Limit[];
  readonly clients: number;
  readonly weight?: number;
  readonly fromMs?: number;
};

const rate = (everyMs: number, unit: Unit = 'Requests'): Limit => ({ unit, everyMs });
const tokens = (everyMs: number): Limit => rate(everyMs, 'TotalTokens');
const slot = (everyMs: number): Limit => rate(everyMs, 'Concurrency');

/** Returns the number of allowed calls for each party. */
function play(limits: readonly Limit[], parties: readonly Party[]): number[] {
  const decider = createDecider(
    limits.map(({ unit, everyMs }) => {
      const shape = unit === 'Concurrency' ? { limit: 0, windowMs: 0 } : { limit: 1, windowMs: everyMs };
      return createRule({ limit: unit, unit, maxWaitMs: 60_000, shape: { ...shape, capacity: 1 } });
    }),
  );
  const requests = parties.map(
    ({ needs, weight = 1 }, at): DecideRequest => ({
      call: createCall({ agent: String(at) }),
      metering: 'complete',
      hold: { maxHoldMs: 60_000 },
      cost: costOf(Object.fromEntries(needs.map(({ unit }) => [unit, 1]))),
      callerHash: () => at,
      weightUnder: () => weight,
    }),
  );
  const allowed = parties.map(() => 0);
  const idle = parties.map(({ clients }) => clients);
  let running: { readonly reservation: ReservationId; readonly endMs: number }[] = [];
  const take = (at: number, decision: Decision, nowMs: number): void => {
    if (decision.kind !== 'hold') idle[at] = (idle[at] ?? 0) + 1;
    if (decision.kind !== 'allow') return;
    allowed[at] = (allowed[at] ?? 0) + 1;
    const lastsMs = parties[at]?.needs.find(({ unit }) => unit === 'Concurrency')?.everyMs ?? 0;
    running.push({ reservation: decision.reservation, endMs: nowMs + lastsMs });
  };
  const step = (nowMs: number): void => {
    for (const { reservation } of running.filter(({ endMs }) => endMs <= nowMs))
      decider.settle(reservation, undefined, nowMs);
    running = running.filter(({ endMs }) => endMs > nowMs);
    for (const { held, decision } of decider.wake(nowMs)) take(Number(held.call.agent), decision, nowMs);
    for (const [at, request] of requests.entries()) {
      if (idle[at] === 0 || nowMs < (parties[at]?.fromMs ?? 0)) continue;
      idle[at] = (idle[at] ?? 0) - 1;
      take(at, decider.decide(request, nowMs), nowMs);
    }
  };
  for (let nowMs = 0; nowMs < RUN_MS; nowMs += 1) step(nowMs);
  return allowed;
}

/** One party per limit, with staggered start times. */
const fill = (limits: readonly Limit[]): Party[] =>
  limits.map((limit, at) => ({ needs: [limit], clients: 3, fromMs: 37 * at }));

it.each<[string, Limit[]]>([
  ['two equal rates', [rate(100), tokens(100)]],
  ['a slow rate and a fast one', [rate(1_000), tokens(20)]],
  ['a rate and a concurrency limit', [rate(100), slot(100)]],
  ['a fast rate and long calls', [rate(20), slot(1_000)]],
  ['three limits', [rate(100), tokens(100), slot(100)]],
])('under %s, neither a call that is subject to every limit nor any other call is starved', (_, limits) => {
  const [ofAll = 0, ...others] = play(limits, [{ needs: limits, clients: 1, fromMs: 500 }, ...fill(limits)]);
  const turns = limits.map(({ everyMs }) => RUN_MS / everyMs);
  expect(ofAll).toBeGreaterThan(Math.min(...turns) / 3);
  for (const [at, allowed] of others.entries())
    expect((allowed + ofAll) / (turns[at] ?? 0)).toBeGreaterThan(0.75);
});

it("a flood of calls that are subject to two limits does not reduce other calls' fair shares", () => {
  const limits = [rate(100), tokens(100)];
  const flood = { needs: limits, clients: 100, fromMs: 500 };
  const [ofFlood = 0, ...others] = play(limits, [flood, ...fill(limits)]);
  expect(ofFlood).toBeGreaterThan(120);
  expect(Math.min(...others)).toBeGreaterThan(120);
});

it('priorities apply among calls that are subject to two limits', () => {
  const limits = [rate(100), tokens(100)];
  const both = [16, 1].map((weight) => ({ needs: limits, clients: 30, weight, fromMs: 500 }));
  const [critical = 0, background = 0, ...others] = play(limits, [...both, ...fill(limits)]);
  expect(background).toBeGreaterThan(0);
  expect(critical).toBeGreaterThan(8 * background);
  expect(critical).toBeGreaterThan(Math.max(...others));
});
