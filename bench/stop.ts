// How long does `flyball stop` take to end every open stream?
//
// Uses one replica with a real etcd, real sidecars with open streams, and many more sidecars without a proxy, which
// only receive the stop. The times run from the startup of the command to the last byte of each stream.
// Run: npm run build, then npx --no-install node bench/stop.ts

import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { createProvider } from '../examples/provider/provider.ts';
import { startFleet } from './fleet.ts';
import { startControl } from './peers/control.ts';
import { FLYBALL, startSharingFlyball } from './peers/flyball.ts';
import { percentile } from './percentile.ts';
import { type PinnedProcess, SUBJECT_CORE } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { printRatio, printTable } from './report.ts';

const REAL = 20;
const STREAMS_EACH = 5;
const OTHERS = 2_000;
const ROUNDS = 9;
const GOAL_MS = 1_000;
const POLL_MS = 10;

const POLICIES = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
  - {name: calls, per: [agent], unit: Requests, rates: [{limit: 1M, window: 1m}]}
`;

/** Resolves once a stream is open. The result gives the time at which a stop event ends the stream. */
async function openStream({ firstLine }: PinnedProcess): Promise<{ readonly ended: Promise<number> }> {
  const request = {
    method: 'POST',
    body: chatRequest(1_024, true),
    headers: { authorization: 'Bearer key' },
  };
  const response = await fetch(`${firstLine}/openai/v1/chat/completions`, request);
  const ended = response.text().then((text) => {
    if (!text.includes('INTERRUPTED')) throw new Error(`a stream ended otherwise: ${text.slice(-200)}`);
    return performance.now();
  });
  return { ended };
}

const provider = await createProvider({ behaviour: { eventDelayMs: 100, outputTokens: 10_000 } });
const control = await startControl(SUBJECT_CORE, POLICIES);
const real: PinnedProcess[] = [];
while (real.length < REAL)
  real.push(await startSharingFlyball(provider.openaiBaseUrl, process.env, control.address));
const fleet = await startFleet(control.address, OTHERS);
const command = (name: string) =>
  promisify(execFile)(FLYBALL, [name, '--everything', '--control', control.healthUrl]);

const lastByteMs: number[] = [];
const takenMs: number[] = [];
for (let round = 0; round < ROUNDS; round++) {
  const streams = await Promise.all(
    real.flatMap((sidecar) => Array.from({ length: STREAMS_EACH }, () => openStream(sidecar))),
  );
  const startMs = performance.now();
  await command('stop');
  for (const { ended } of streams) lastByteMs.push((await ended) - startMs);
  while (fleet.some(({ stoppedAtMs }) => stoppedAtMs === undefined)) await pause(POLL_MS);
  for (const { stoppedAtMs = 0 } of fleet) takenMs.push(stoppedAtMs - startMs);
  await command('resume');
  // The real sidecars connected first, so they are notified first.
  while (fleet.some(({ stoppedAtMs }) => stoppedAtMs !== undefined)) await pause(POLL_MS);
}

console.log(`${REAL} real sidecars with ${STREAMS_EACH} streams each, ${OTHERS} others, ${ROUNDS} stops`);
printTable(
  ['after the command began', 'p50 ms', 'p99 ms', 'last ms'],
  [['last byte of a stream', lastByteMs] as const, ['another sidecar has the stop', takenMs] as const].map(
    ([name, times]) => [name, ...[50, 99, 100].map((percent) => percentile(times, percent).toFixed(0))],
  ),
);
printRatio('stop_last_byte_p99_vs_1_s', percentile(lastByteMs, 99) / GOAL_MS);
printRatio('stop_taken_p99_vs_1_s', percentile(takenMs, 99) / GOAL_MS);
await Promise.all(real.map((sidecar) => sidecar.stop()));
await control.stop();
process.exit(0);
