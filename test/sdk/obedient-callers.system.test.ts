// Callers that honour the announced wait. If they are denied together, each is denied at most once more. All are served
// within 1.25 times the time that the limit needs. A single caller gets the full rate of its limit.

import { afterEach, describe, expect, it } from 'vitest';
import { type Governed, policyOf, startGoverned } from '../sidecar/governed.ts';
import { useDrivers } from './driver.ts';
import type { SdkCall } from './drivers/contract.ts';
import { announcedMsOf, smallCall } from './play.ts';
import { readRepeatingSdks, type Sdk } from './sdks.ts';
import { type Exchange, startWireTap, type WireTap } from './wire-tap.ts';
import { callOnce } from './world.ts';

const CALLERS = 20;

/** How long the limit takes to refill one call. An SDK whose own work takes longer misses its position in the queue. */
const PLACE_MS = 1_000;

const sdks = readRepeatingSdks();
const driverOf = useDrivers(sdks);
let governed: Governed;
let tap: WireTap;

afterEach(async () => {
  await tap.close();
  await governed.close();
});

/** Starts with an empty limit that refills one call every `placeMs` and has a capacity of `burst`. */
async function startUsedUp(placeMs: number, burst: number): Promise<void> {
  const rate = `{limit: ${CALLERS}, window: ${CALLERS * placeMs}ms, burst: ${burst}}`;
  governed = await startGoverned({
    policies: policyOf([`{name: calls, per: [], unit: Requests, rates: [${rate}], onLimit: {action: Deny}}`]),
  });
  await Promise.all(Array.from({ length: burst }, () => callOnce(governed)));
  tap = await startWireTap(governed.sidecar.port);
}

async function callAs(sdk: Sdk, mode: SdkCall['mode'], apiKey: string): Promise<string> {
  const { outcome } = await driverOf(sdk).call({ ...smallCall(sdk, tap.port), apiKey, mode });
  return outcome;
}

/** Groups exchanges by caller, identified by API key. */
function byCaller(exchanges: readonly Exchange[]): readonly Exchange[][] {
  const callers = new Map<string, Exchange[]>();
  for (const exchange of exchanges) {
    const key = exchange.headers.get('authorization') ?? '';
    callers.set(key, [...(callers.get(key) ?? []), exchange]);
  }
  return [...callers.values()];
}

describe('20 callers that are denied at the same time', () => {
  it.each([
    ['plain', CALLERS],
    ['stream', CALLERS],
    ['plain', 1],
  ] as const)('are all allowed within 1.25 times the minimum time (%s, bucket size %i)', async (mode, burst) => {
    const sdk = sdks.find(({ name }) => name === 'openai-node');
    if (sdk === undefined) throw new Error('openai-node is not among the SDKs');
    await startUsedUp(PLACE_MS, burst);
    const outcomes = await Promise.all(
      Array.from({ length: CALLERS }, (_, caller) => callAs(sdk, mode, `caller-${caller}`)),
    );

    expect(outcomes).toEqual(outcomes.map(() => 'ok'));
    const journeys = byCaller(tap.exchanges);
    expect(journeys).toHaveLength(CALLERS);
    const refusals = journeys.map((journey) => journey.filter(({ answer }) => answer?.status === 429).length);
    const firstRefusedMs = Math.min(...journeys.map(([first]) => first?.answer?.atMs ?? Number.NaN));
    const lastPassedMs = Math.max(...journeys.map((journey) => journey.at(-1)?.answer?.atMs ?? Number.NaN));
    // A caller that arrives a little later may get a call that was refilled meanwhile.
    expect(refusals.filter((count) => count > 0).length).toBeGreaterThan(CALLERS / 2);
    expect(Math.max(...refusals)).toBeLessThanOrEqual(2);
    expect(lastPassedMs - firstRefusedMs).toBeLessThanOrEqual(1.25 * CALLERS * PLACE_MS);
  });
});

describe('a single caller', () => {
  it.for(
    sdks,
  )('is never told to wait longer than one refill interval, on any connection: $name', async (sdk) => {
    await startUsedUp(PLACE_MS, 1);
    // An SDK that is slower than the limit is not denied each time.
    const refused = () =>
      tap.exchanges.flatMap(({ answer }) => (answer && announcedMsOf(answer.headers)) ?? []);
    while (refused().length < 3) expect(await callAs(sdk, 'stream', 'lone')).toBe('ok');
    expect(Math.max(...refused())).toBeLessThanOrEqual(1.25 * PLACE_MS);
  });
});
