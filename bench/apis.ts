// What does a governed call cost in each API?
//
// Applies the method and the limits of the `proxy` and `streams` benchmarks to each API. It compares a 1 KB request
// through a fresh flyball process with the same call through U (a minimal proxy on undici). A stream has 50 text or
// audio chunks. U does not sign requests or support WebSockets, HTTP/2 or tunnels, so it forwards the same request and
// response over plain HTTP/1.1.
// Run: make bench ONLY=apis; APIS=converse selects samples by a regular expression.

import { AWS_KEYS, toFlags, toPlainRequest, toRequest } from './apis/sample-requests.ts';
import { SAMPLES, type Sample } from './apis/samples.ts';
import { FreshStarts } from './fresh-starts.ts';
import { load, SLICE_SECONDS } from './load.ts';
import { startFlyballWith } from './peers/flyball.ts';
import { compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, type PinnedProcess, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import type { Request } from './raw-client.ts';
import { alternate } from './slices.ts';

const ROUNDS = 8;
const WARM_UP_SECONDS = 7;
const MANY = 32;

const samples = SAMPLES.filter(({ name }) => new RegExp(process.env.APIS ?? '').test(name));
const env = {
  ...withoutProxies(process.env),
  AWS_ACCESS_KEY_ID: AWS_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: AWS_KEYS.secretAccessKey,
};
const startNode = (core: number, file: string, ...rest: string[]): Promise<PinnedProcess> =>
  startPinned(core, [process.execPath, compiled(file), ...rest], env);
const server = await startNode(LOAD_CORE, 'apis/sample-upstream.js');
const socketServer = await startNode(LOAD_CORE, 'apis/sample-upstream.js', 'socket');

type Peer = { readonly name: string; readonly request: Request; readonly subject: PinnedProcess };

function loadInTurn(peers: readonly Peer[], connections: number, rounds: number) {
  return alternate(peers, rounds, ({ request, subject }) =>
    load(request, connections, SLICE_SECONDS, subject),
  );
}

function toBare(sample: Sample, relay: PinnedProcess): Peer {
  return { name: 'undici', request: toPlainRequest(sample, relay.firstLine), subject: relay };
}

async function measure(sample: Sample, relay: PinnedProcess) {
  const origin = (sample.way === 'socket' ? socketServer : server).firstLine;
  const subject = await startFlyballWith(toFlags(sample, origin), env);
  try {
    const ours = { name: 'flyball', request: toRequest(sample, subject.firstLine, origin), subject };
    await loadInTurn([ours], MANY, WARM_UP_SECONDS / SLICE_SECONDS);
    const peers = [toBare(sample, relay), ours];
    return { many: await loadInTurn(peers, MANY, ROUNDS), one: await loadInTurn(peers, 1, ROUNDS) };
  } finally {
    await subject.stop();
  }
}

/**
 * The baseline proxy U does not parse bodies, so one instance serves all samples. It is warmed up with a call and a
 * stream.
 */
async function measureAll() {
  const relay = await startNode(SUBJECT_CORE, 'peers/undici-proxy.js', server.firstLine);
  const results = new Map<string, Awaited<ReturnType<typeof measure>>>();
  try {
    const warming = SAMPLES.slice(0, 2).map((sample) => toBare(sample, relay));
    await loadInTurn(warming, MANY, WARM_UP_SECONDS / SLICE_SECONDS);
    for (const sample of samples) results.set(sample.name, await measure(sample, relay));
  } finally {
    await relay.stop();
  }
  return results;
}

try {
  const starts = await FreshStarts.measure(3, measureAll);
  const names = samples.map(({ name }) => name);
  starts.printTable(`CPU us/call, ${MANY} at once; calls/s and the p50 of one at a time, in % of U`, names, {
    undici: (start, name) => start.get(name)?.many.median('undici', 'cpuMicros') ?? Number.NaN,
    flyball: (start, name) => start.get(name)?.many.median('flyball', 'cpuMicros') ?? Number.NaN,
    'calls/s': (start, name) =>
      100 * (start.get(name)?.many.ratio('flyball', 'undici', 'perSecond') ?? Number.NaN),
    p50: (start, name) => 100 * (start.get(name)?.one.ratio('flyball', 'undici', 'p50Micros') ?? Number.NaN),
  });
  for (const name of names)
    starts.printRatio(
      `${name.replace('-', '_')}_cpu_vs_undici`,
      (start) => start.get(name)?.many.ratio('flyball', 'undici', 'cpuMicros') ?? Number.NaN,
    );
} finally {
  await Promise.all([server.stop(), socketServer.stop()]);
}
