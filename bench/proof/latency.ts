// Measures the latency that a gateway adds to a short streamed call under a budget, alternating with direct calls.

import { setTimeout as pause } from 'node:timers/promises';
import { percentile } from '../percentile.ts';
import { toCall } from './calls.ts';
import { send, type Target } from './send.ts';

export type Latency = { readonly medianMs: number; readonly p95Ms: number };

const CALL = toCall(10, 8, 0);
/** A pause for the gateway's work after a call, so that this work does not delay the next call. */
const GAP_MS = 10;
const TIMEOUT_MS = 60_000;

/**
 * Makes the calls on both routes, and discards the first fifth as warm-up.
 *
 * @throws If a call is not served.
 */
export async function measureLatency(through: Target, direct: Target, calls: number): Promise<Latency> {
  const throughMs: number[] = [];
  const directMs: number[] = [];
  for (let index = 0; index < calls; index += 1) {
    throughMs.push(await time(through));
    directMs.push(await time(direct));
  }
  const warm = Math.floor(calls / 5);
  const added = (percent: number): number =>
    percentile(throughMs.slice(warm), percent) - percentile(directMs.slice(warm), percent);
  return { medianMs: added(50), p95Ms: added(95) };
}

async function time(target: Target): Promise<number> {
  await pause(GAP_MS);
  const startMs = performance.now();
  const outcome = await send(CALL, target, AbortSignal.timeout(TIMEOUT_MS));
  if (outcome.kind === 'served') return performance.now() - startMs;
  const why = outcome.kind === 'denied' ? outcome.answer.slice(0, 300) : 'no whole answer';
  throw new Error(`a call far below its budget failed: ${why}`);
}
