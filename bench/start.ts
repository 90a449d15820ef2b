// How long does it take from process start to the first response?
//
// Each start of flyball has an empty state folder, as in a new pod. The files of all programs are in the page cache.
// Run: make bench ONLY=start

import { FreshStarts } from './fresh-starts.ts';
import { compiled, installedPeers, type PeerName, startPeer } from './peers/peer.ts';
import { LOAD_CORE, pinLoad, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { RawClient } from './raw-client.ts';
import { alternate } from './slices.ts';

const BODY = chatRequest(1_024, false);

async function timeStart(name: PeerName, origin: string) {
  const startedMs = performance.now();
  const { url, process } = await startPeer(name, origin);
  const client = new RawClient({ url, body: BODY });
  await client.call();
  const sample = { ms: performance.now() - startedMs, cpuMs: (process?.cpuMicros() ?? Number.NaN) / 1_000 };
  client.close();
  await process?.stop();
  return sample;
}

pinLoad();
const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
try {
  const names = installedPeers(['nginx', 'envoy', 'undici', 'flyball']);
  const peers = names.map((name) => ({ name }));
  const startEach = () => alternate(peers, 1, ({ name }) => timeStart(name, upstream.firstLine));
  // This first start fills the file cache.
  await startEach();
  const starts = await FreshStarts.measure(9, startEach);
  starts.printTable('until the first call is answered', names, {
    ms: (start, name) => start.median(name, 'ms'),
    'CPU ms': (start, name) => start.median(name, 'cpuMs'),
  });
  starts.printRatio('start_vs_undici', (start) => start.ratio('flyball', 'undici', 'ms'));
  starts.printRatio('start_vs_200_ms', (start) => start.median('flyball', 'ms') / 200);
} finally {
  await upstream.stop();
}
