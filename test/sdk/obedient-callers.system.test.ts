// Callers that honour the announced wait. If they are denied together, none is denied again. All are served
// within 1.25 times the time that the limit needs. A single caller gets the full rate of its limit.

import { afterEach, describe, expect, it } from 'vitest';
import { type Governed, policyOf, startGoverned } from '../sidecar/governed.ts';
import { VirtualClock } from '../time/virtual-clock.ts';
import { useDrivers } from './driver.ts';
import type { SdkCall } from './drivers/contract.ts';
import { announcedMsOf, smallCall } from './play.ts';
import { readRepeatingSdks, type Sdk } from './sdks.ts';
import { type Exchange, startWireTap, type WireTap } from './wire-tap.ts';
import { callOnce } from './world.ts';

const CALLERS = 20;

/** How long the limit takes to refill one call. */
const PLACE_MS = 250;

const sdks = readRepeatingSdks();
const driverOf = useDrivers(sdks);
let governed: Governed;
let tap: WireTap;

afterEach(async () => {
  await tap.close();
  await governed.close();
});

/**
 * Starts with an empty limit that refills one call every `PLACE_MS` and has a capacity of `burst`. The sidecar's clock
 * stands still, because a caller that a busy machine delays would miss its position in the queue. Returns a function
 * that forwards the next `count` retries, each at the time that its caller was told, and returns those waits.
 */
async function startUsedUp(burst: number): Promise<(count: number) => Promise<number[]>> {
  const rate = `{limit: ${CALLERS}, window: ${CALLERS * PLACE_MS}ms, burst: ${burst}}`;
  const clock = new VirtualClock();
  governed = await startGoverned({
    parts: { clock },
    policies: policyOf([`{name: calls, per: [], unit: Requests, rates: [${rate}], onLimit: {action: Deny}}`]),
  });
  await Promise.all(Array.from({ length: burst }, () => callOnce(governed)));
  const retries: { exchange: Exchange; waitMs: number; forward(): void }[] = [];
  tap = await startWireTap(governed.sidecar.port, async (exchange) => {
    const { answer } = tap.exchanges.filter((each) => callerOf(each) === callerOf(exchange)).at(-2) ?? {};
    const waitMs = answer && announcedMsOf(answer.headers);
    if (waitMs !== undefined)
      await new Promise<void>((forward) => retries.push({ exchange, waitMs, forward }));
  });
  return async (count) => {
    await expect.poll(() => retries.length).toBe(count);
    const due = retries.splice(0).sort((a, b) => a.waitMs - b.waitMs);
    const deniedMs = clock.nowMs();
    for (const { exchange, waitMs, forward } of due) {
      clock.advance(deniedMs + waitMs - clock.nowMs());
      forward();
      await expect.poll(() => exchange.answer?.status).toBe(200);
    }
    return due.map(({ waitMs }) => waitMs);
  };
}

async function callAs(sdk: Sdk, mode: SdkCall['mode'], apiKey: string): Promise<string> {
  const { outcome } = await driverOf(sdk).call({ ...smallCall(sdk, tap.port), apiKey, mode });
  return outcome;
}

function callerOf({ headers }: Exchange): string | undefined {
  return headers.get('authorization') ?? headers.get('x-api-key');
}

describe('20 callers that are denied at the same time', () => {
  it.each([
    ['plain', CALLERS],
    ['stream', CALLERS],
    ['plain', 1],
  ] as const)(
    'are all allowed within 1.25 times the minimum time (%s, bucket size %i)',
    async (mode, burst) => {
      const sdk = sdks.find(({ name }) => name === 'openai-node');
      if (sdk === undefined) throw new Error('openai-node is not among the SDKs');
      const serveRetries = await startUsedUp(burst);
      const outcomes = Promise.all(
        Array.from({ length: CALLERS }, (_, caller) => callAs(sdk, mode, `caller-${caller}`)),
      );
      expect(Math.max(...(await serveRetries(CALLERS)))).toBeLessThanOrEqual(1.25 * CALLERS * PLACE_MS);
      expect(await outcomes).toEqual(Array(CALLERS).fill('ok'));
    },
  );
});

describe('a single caller', () => {
  it.for(sdks)(
    'is never told to wait longer than one refill interval, on any connection: $name',
    async (sdk) => {
      const serveRetries = await startUsedUp(1);
      for (let calls = 0; calls < 3; calls++) {
        const outcome = callAs(sdk, 'stream', 'lone');
        const [waitMs] = await serveRetries(1);
        expect(waitMs).toBeLessThanOrEqual(1.25 * PLACE_MS);
        expect(await outcome).toBe('ok');
      }
    },
  );
});
