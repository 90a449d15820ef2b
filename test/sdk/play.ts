// One cell of the matrix: an SDK in a situation, and what went over the wire.

import type { Driver } from './driver.ts';
import type { SdkCall, SdkOutcome } from './drivers/contract.ts';
import type { Dialect, Family, Sdk } from './sdks.ts';
import { BASE_PATHS, type Situation } from './situations.ts';
import { type Exchange, startWireTap, type WireAnswer } from './wire-tap.ts';
import { SDK_KEY, type World } from './world.ts';

/**
 * How long an SDK waited before it retried: as the previous response announced, by its own backoff if no wait was
 * announced, by its own backoff despite a longer announced wait, or in another wrong way.
 */
export type Wait = 'as announced' | 'own pace' | 'own pace, too early' | 'too early' | 'too late';

/** The response statuses in order, and the waits between them. */
export type Course = readonly (number | Wait)[];

/** The deterministic result of an SDK in one situation. */
export type Cell = {
  readonly course: Course;
  /** `served`, or the class of the error that the caller of the SDK sees. */
  readonly ends: string;
  /** Calls that reached the provider, according to its meter. */
  readonly reached: number;
};

export type Played = {
  readonly cell: Cell;
  readonly outcome: SdkOutcome;
  readonly exchanges: readonly Exchange[];
};

type Bounds = { readonly least: number; readonly most: number };

/** Timers count whole milliseconds. */
const ROUNDING_MS = 1;

/** The first and second backoff of an SDK with its jitter, if the response announces no wait. */
const OWN_PACE_MS: Readonly<Record<Family, readonly Bounds[]>> = {
  official: [
    { least: 375, most: 500 },
    { least: 750, most: 1_000 },
  ],
  vercel: [
    { least: 2_000, most: 2_000 },
    { least: 4_000, most: 4_000 },
  ],
  google: [],
};

const MODELS: Readonly<Record<Dialect, string>> = {
  openai: 'gpt-5-mini',
  anthropic: 'claude-haiku-4-5',
  gemini: 'gemini-4-hydrogen',
};

/** A small call through the sidecar at a port of this machine. */
export function smallCall(sdk: Sdk, port: number): Omit<SdkCall, 'id' | 'mode'> {
  return {
    baseUrl: `http://127.0.0.1:${port}${BASE_PATHS[sdk.dialect]}`,
    apiKey: SDK_KEY,
    model: MODELS[sdk.dialect],
    maxTokens: 20,
    prompt: 'Say something.',
    extraBody: {},
    repeatedHeader: '',
  };
}

/** Makes one call through the SDK. */
export async function play(
  sdk: Sdk,
  driver: Driver,
  situation: Situation,
  mode: SdkCall['mode'],
): Promise<Played> {
  const world: World = await situation.arrange(sdk.dialect);
  const tap = await startWireTap(world.port, world.onRequest);
  try {
    const basePath = situation.basePath?.[sdk.dialect];
    const [outcome] = await Promise.all([
      driver.call({
        ...smallCall(sdk, tap.port),
        ...(basePath === undefined ? {} : { baseUrl: `http://127.0.0.1:${tap.port}${basePath}` }),
        mode,
        ...situation.call,
      }),
      world.meanwhile?.(tap),
    ]);
    const cell = {
      course: courseOf(sdk.family, tap.exchanges, outcome.sleepsMs),
      ends: outcome.outcome === 'ok' ? 'served' : outcome.errorClass,
      reached: world.reached(),
    };
    return { cell, outcome, exchanges: tap.exchanges };
  } finally {
    await tap.close();
    await world.close();
  }
}

/** The backoff before a third retry, which no SDK makes by default. */
const NEVER_MS: Bounds = { least: Number.POSITIVE_INFINITY, most: Number.POSITIVE_INFINITY };

function courseOf(family: Family, exchanges: readonly Exchange[], sleepsMs: readonly number[]): Course {
  return exchanges.flatMap(({ sentAtMs, answer }, at) => {
    const before = exchanges[at - 1]?.answer;
    const status = answer?.status ?? 0;
    if (before === undefined) return [status];
    const ownPaceMs = OWN_PACE_MS[family][at - 1] ?? NEVER_MS;
    return [waitOf(before, sentAtMs - before.atMs, sleepsMs[at - 1] ?? 0, ownPaceMs), status];
  });
}

/**
 * A busy machine lengthens `waitedMs`, the pause on the wire, so that can only show an early retry. A late one shows in
 * `sleepMs`, the pause that the SDK requested.
 */
function waitOf({ headers }: WireAnswer, waitedMs: number, sleepMs: number, ownPaceMs: Bounds): Wait {
  const announcedMs = announcedMsOf(headers);
  const dueMs = announcedMs === undefined ? ownPaceMs : { least: announcedMs, most: announcedMs };
  if (sleepMs > dueMs.most + ROUNDING_MS) return 'too late';
  if (waitedMs >= dueMs.least - ROUNDING_MS) return announcedMs === undefined ? 'own pace' : 'as announced';
  return waitedMs >= ownPaceMs.least - ROUNDING_MS ? 'own pace, too early' : 'too early';
}

/** The wait that a response announces, in milliseconds, or undefined if there is none. */
export function announcedMsOf(headers: ReadonlyMap<string, string>): number | undefined {
  const ms = headers.get('retry-after-ms');
  if (ms !== undefined) return Number(ms);
  const seconds = headers.get('retry-after');
  return seconds === undefined ? undefined : Number(seconds) * 1_000;
}
