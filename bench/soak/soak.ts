// Runs one soak test: `flyball run` between the callers of traffic.ts and a metered upstream.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { startFlyball } from '../peers/flyball.ts';
import { withoutProxies } from '../peers/peer.ts';
import type { PinnedProcess } from '../pinned-process.ts';
import { type Books, type Descriptors, judgeBooks, type Memory } from './judge.ts';
import { PROBE_VARIABLES, readLiveBytes } from './live-memory.ts';
import { MeteredUpstream, UNCERTAIN_PATH } from './metered-upstream.ts';
import { Traffic } from './traffic.ts';

/** The number of parts in a run. Memory is sampled after each part. */
const PARTS = 25;
const WARM_UP_PARTS = PARTS / 5;

/** The minimum warm-up, after which the bounded tables are full. */
const MEMORY_WARM_UP_CALLS = 60_000;

/** A shorter run leaves too few calls after warm-up to assess memory. */
export const MIN_CALLS_FOR_MEMORY = 2 * MEMORY_WARM_UP_CALLS;

const MIB = 1_024 * 1_024;

/** How long to wait for the sidecar to detect that the last callers have disconnected. */
const SETTLE_MS = 10_000;
const POLL_MS = 50;

export type SoakResult = {
  readonly books: Books;
  /** Memory samples, one per part after warm-up. */
  readonly memory: readonly Memory[];
};

/** Called after each part of the run. */
export type Progress = (calls: number, memory: Memory) => void;

/**
 * Runs the soak test.
 *
 * @throws If a call has an unexpected outcome.
 */
export async function soak(calls: number, onProgress?: Progress): Promise<SoakResult> {
  const upstream = new MeteredUpstream();
  const origin = await upstream.listen();
  const healthPort = await findFreePort();
  const env = {
    ...withoutProxies(process.env),
    ...PROBE_VARIABLES,
    ANTHROPIC_BASE_URL: origin + UNCERTAIN_PATH,
    GROQ_BASE_URL: origin,
    FLYBALL_HEALTH_PORT: String(healthPort),
  };
  let flyball: PinnedProcess | undefined;
  try {
    flyball = await startFlyball(
      `${origin}/v1`,
      env,
      readFileSync(new URL('policy.yaml', import.meta.url), 'utf8'),
    );
    return await play({ flyball, upstream, healthPort }, calls, onProgress);
  } finally {
    await flyball?.stop();
    upstream.close();
  }
}

type Stage = {
  readonly flyball: PinnedProcess;
  readonly upstream: MeteredUpstream;
  readonly healthPort: number;
};

async function play(
  { flyball, upstream, healthPort }: Stage,
  calls: number,
  onProgress?: Progress,
): Promise<SoakResult> {
  const traffic = new Traffic(new URL(flyball.firstLine), upstream);
  const readBooks = async (warm: Descriptors | undefined): Promise<Books> => {
    upstream.closeIdleConnections();
    await pause(POLL_MS);
    const last = countDescriptors(flyball.pid);
    const metrics = await scrape(healthPort);
    return { metrics, meter: upstream.meter, played: traffic.played, warm: warm ?? last, last };
  };
  const readSettled = async (warm: Descriptors | undefined): Promise<Books> => {
    const deadlineMs = performance.now() + SETTLE_MS;
    for (;;) {
      const books = await readBooks(warm);
      if (judgeBooks(books).length === 0 || performance.now() > deadlineMs) return books;
    }
  };
  const memory: Memory[] = [];
  let warm: Descriptors | undefined;
  for (let part = 1; part <= PARTS; part++) {
    const made = Math.round((calls * part) / PARTS);
    await traffic.playUntil(made);
    // Scrape the metrics, as Prometheus would.
    await scrape(healthPort);
    const sample = {
      resident: flyball.residentBytes() / MIB,
      live: (await readLiveBytes(flyball.pid)) / MIB,
    };
    if (part > WARM_UP_PARTS && made > MEMORY_WARM_UP_CALLS) memory.push(sample);
    onProgress?.(made, sample);
    if (part === WARM_UP_PARTS) warm = (await readSettled(warm)).last;
  }
  return { books: await readSettled(warm), memory };
}

function countDescriptors(pid: number): Descriptors {
  const all = readdirSync(`/proc/${pid}/fd`).map((fd) =>
    statSync(`/proc/${pid}/fd/${fd}`, { throwIfNoEntry: false }),
  );
  const sockets = all.filter((file) => file?.isSocket()).length;
  return { sockets, others: all.length - sockets };
}

async function scrape(healthPort: number): Promise<string> {
  // Close the connection, because a keep-alive connection would be counted as an open file descriptor.
  return (await fetch(`http://127.0.0.1:${healthPort}/metrics`, { headers: { connection: 'close' } })).text();
}
