// Generates load by repeating one request on several connections for a fixed time.

import type { Peer } from './peers/peer.ts';
import { percentile } from './percentile.ts';
import { type PinnedProcess, pinLoad } from './pinned-process.ts';
import { RawClient, type Request } from './raw-client.ts';
import { alternate, type Slices } from './slices.ts';

/** Short, so that background activity on the machine affects all peers of a round equally. */
export const SLICE_SECONDS = 0.2;

/** The result of one slice of load. Any status other than 200 ends the benchmark. */
export type LoadResult = {
  readonly perSecond: number;
  readonly p50Micros: number;
  readonly p99Micros: number;
  /** The CPU time per call of the process under test, or NaN if there is no such process. */
  readonly cpuMicros: number;
};

/** Repeats a request on `connections` for `seconds`. The first call of each connection is not measured. */
export async function load(
  request: Request,
  connections: number,
  seconds: number,
  subject?: PinnedProcess,
): Promise<LoadResult> {
  pinLoad();
  const clients = Array.from({ length: connections }, () => new RawClient(request));
  await Promise.all(clients.map((client) => client.call()));
  const readCpuMicros = (): number => subject?.cpuMicros() ?? Number.NaN;
  const micros: number[] = [];
  const beforeMicros = readCpuMicros();
  const startedMs = performance.now();
  const repeat = async (client: RawClient): Promise<void> => {
    for (let nowMs = performance.now(); nowMs < startedMs + seconds * 1_000;) {
      await client.call();
      const thenMs = performance.now();
      micros.push((thenMs - nowMs) * 1_000);
      nowMs = thenMs;
    }
  };
  await Promise.all(clients.map(repeat));
  const perSecond = (micros.length * 1_000) / (performance.now() - startedMs);
  const cpuMicros = (readCpuMicros() - beforeMicros) / micros.length;
  for (const client of clients) client.close();
  return { perSecond, cpuMicros, p50Micros: percentile(micros, 50), p99Micros: percentile(micros, 99) };
}

/** Warms up the JIT compiler of each Node proxy with `seconds` of load. Other proxies only open their connections. */
export async function warmUp(
  peers: readonly Peer[],
  body: string,
  connections: number,
  seconds: number,
): Promise<void> {
  for (const { name, url } of peers) {
    const isNode = name === 'undici' || name.startsWith('flyball');
    // Use slices, as the measurement does: the first closed connections make V8 recompile much of the call path.
    for (let left = isNode ? seconds : SLICE_SECONDS; left > 0; left -= SLICE_SECONDS)
      await load({ url, body }, connections, SLICE_SECONDS);
  }
}

/** Applies load to the peers in turn, one time slice per peer per round. */
export function loadInTurn(
  peers: readonly Peer[],
  body: string,
  connections: number,
  rounds: number,
): Promise<Slices<keyof LoadResult>> {
  return alternate(peers, rounds, ({ url, process }) =>
    load({ url, body }, connections, SLICE_SECONDS, process),
  );
}
