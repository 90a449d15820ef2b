// What does a governed call cost?
//
// Sends a 1 KB chat completion through flyball, with token metering and three limits that it must pass. The same call
// is also sent through Envoy and nginx with a rate limit, through U (a minimal proxy on undici), and directly to the
// upstream.
// Run: make bench ONLY=proxy

import { setTimeout as pause } from 'node:timers/promises';
import { FreshStarts } from './fresh-starts.ts';
import { loadInTurn, warmUp } from './load.ts';
import { installedPeers, isBase, type Peer, withPeers } from './peers/peer.ts';
import { chatRequest } from './prompt.ts';

const ROUNDS = 8;
/** A sidecar runs for days, so measure it only after the JIT compiler has optimised it. */
const WARM_UP_SECONDS = 7;
const REST_MS = 1_000;
const MANY = 32;
const BODY = chatRequest(1_024, false);

const MIB = 1_024 * 1_024;

async function measure(peers: readonly Peer[]) {
  await pause(REST_MS);
  const idleMib = weigh(peers);
  await warmUp(peers, BODY, MANY, WARM_UP_SECONDS);
  const many = await loadInTurn(peers, BODY, MANY, ROUNDS);
  const one = await loadInTurn(peers, BODY, 1, ROUNDS);
  return { idleMib, one, many, loadedMib: weigh(peers) };
}

/** Samples the resident memory of each peer, and returns a function that looks up the MiB by peer name. */
function weigh(peers: readonly Peer[]): (name: string) => number {
  const bytes = new Map<string, number | undefined>(
    peers.map(({ name, process }) => [name, process?.residentBytes()]),
  );
  return (name) => (bytes.get(name) ?? Number.NaN) / MIB;
}

const names = installedPeers(['direct', 'nginx', 'envoy', 'undici', 'flyball', 'flyball+runaways']);
const starts = await FreshStarts.measure(5, () => withPeers(names, measure));

starts.printTable(`1 KB chat completion, ${MANY} at once`, names, {
  'CPU us/call': ({ many }, name) => many.median(name, 'cpuMicros'),
  'calls/s': ({ many }, name) => many.median(name, 'perSecond'),
  'p99 ms': ({ many }, name) => many.median(name, 'p99Micros') / 1_000,
  'idle MiB': ({ idleMib }, name) => idleMib(name),
  'loaded MiB': ({ loadedMib }, name) => loadedMib(name),
});
starts.printTable('one at a time', names, {
  'CPU us/call': ({ one }, name) => one.median(name, 'cpuMicros'),
  'p50 us': ({ one }, name) => one.median(name, 'p50Micros'),
  'p99 us': ({ one }, name) => one.median(name, 'p99Micros'),
});
for (const base of names.filter(isBase)) {
  starts.printRatio(`cpu_per_call_vs_${base}`, ({ many }) => many.ratio('flyball', base, 'cpuMicros'));
  starts.printRatio(`calls_per_second_c32_vs_${base}`, ({ many }) =>
    many.ratio('flyball', base, 'perSecond'),
  );
  starts.printRatio(`p99_c32_vs_${base}`, ({ many }) => many.ratio('flyball', base, 'p99Micros'));
  starts.printRatio(`p50_c1_vs_${base}`, ({ one }) => one.ratio('flyball', base, 'p50Micros'));
  starts.printRatio(`cpu_per_call_c1_vs_${base}`, ({ one }) => one.ratio('flyball', base, 'cpuMicros'));
  starts.printRatio(`runaways_cpu_per_call_vs_${base}`, ({ many }) =>
    many.ratio('flyball+runaways', base, 'cpuMicros'),
  );
}
starts.printRatio('p50_c1_vs_direct', ({ one }) => one.ratio('flyball', 'direct', 'p50Micros'));
starts.printRatio('idle_memory_vs_64_mib', ({ idleMib }) => idleMib('flyball') / 64);
starts.printRatio('loaded_memory_vs_110_mib', ({ loadedMib }) => loadedMib('flyball') / 110);
