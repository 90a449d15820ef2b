// What does a governed stream cost, and is each event forwarded immediately?
//
// Each stream has 50 events and a usage event. CPU per stream is measured with 32 concurrent unpaced streams. The
// latency added to each event, from the upstream's write to the client, is measured against a direct connection, with 8
// concurrent streams paced at 5 ms. Each proxy is timed for a minute over all starts, so that one block of its event loop
// does not decide a percentile.
// Run: make bench ONLY=streams

import { FreshStarts } from './fresh-starts.ts';
import { load, loadInTurn, warmUp } from './load.ts';
import { installedPeers, isBase, type Peer, withPeers } from './peers/peer.ts';
import { percentile } from './percentile.ts';
import { chatRequest } from './prompt.ts';
import { RawClient } from './raw-client.ts';
import { alternate } from './slices.ts';

const ROUNDS = 5;
const WARM_UP_SECONDS = 7;
const UNPACED_STREAMS = 32;
const PACED_STREAMS = 8;
/** A stream lasts a quarter of a second, so each of the three starts times 20 s of events. */
const PACED_REPEATS = 80;
const BODY = chatRequest(1_024, true);

/** Returns the latency of each event in one stream, in microseconds. */
async function watchStream(client: RawClient): Promise<number[]> {
  const travelledMicros: number[] = [];
  let rest = '';
  await client.call((text) => {
    const nowMicros = Number(process.hrtime.bigint() / 1_000n);
    const events = (rest + text).split('\n\n');
    rest = events.pop() ?? '';
    for (const event of events) {
      const sentMicros = /"sentMicros":(\d+)/.exec(event)?.[1];
      if (sentMicros !== undefined) travelledMicros.push(nowMicros - Number(sentMicros));
    }
  });
  return travelledMicros;
}

type Travel = Record<'p50' | 'p99' | 'first' | 'last', number>;

/**
 * The first and last events of a stream are also reported separately, because a delayed TCP acknowledgement shows
 * there.
 */
async function watchPaced({ url }: Peer): Promise<Travel> {
  const paced = new URL('?pace=5', url);
  const streams: number[][] = [];
  const repeat = async (): Promise<void> => {
    const client = new RawClient({ url: paced, body: BODY });
    for (let i = 0; i < PACED_REPEATS; i++) streams.push(await watchStream(client));
    client.close();
  };
  await Promise.all(Array.from({ length: PACED_STREAMS }, repeat));
  const all = streams.flat();
  return {
    p50: percentile(all, 50),
    p99: percentile(all, 99),
    first: percentile(
      streams.map((stream) => stream.at(0) ?? Number.NaN),
      99,
    ),
    last: percentile(
      streams.map((stream) => stream.at(-1) ?? Number.NaN),
      99,
    ),
  };
}

async function measure(peers: readonly Peer[]) {
  const unpacedPeers = peers.map((peer) => ({ ...peer, url: new URL('?pace=0', peer.url) }));
  await warmUp(unpacedPeers, BODY, UNPACED_STREAMS, WARM_UP_SECONDS);
  const unpaced = await loadInTurn(unpacedPeers, BODY, UNPACED_STREAMS, ROUNDS);
  // Events that arrive one by one take different code paths in a proxy.
  for (const { url } of peers) await load({ url: new URL('?pace=1', url), body: BODY }, UNPACED_STREAMS, 0.1);
  return { unpaced, paced: await alternate(peers, 1, watchPaced) };
}

const names = installedPeers(['direct', 'nginx', 'envoy', 'undici', 'flyball']);
const starts = await FreshStarts.measure(3, () => withPeers(names, measure));
const added =
  (figure: keyof Travel) =>
  ({ paced }: Awaited<ReturnType<typeof measure>>, name: string): number =>
    paced.median(name, figure) - paced.median('direct', figure);

starts.printTable(`streams of 50 events, ${UNPACED_STREAMS} at once`, names, {
  'streams/s': ({ unpaced }, name) => unpaced.median(name, 'perSecond'),
  'CPU us/stream': ({ unpaced }, name) => unpaced.median(name, 'cpuMicros'),
});
starts.printTable('paced, microseconds beyond direct', names.slice(1), {
  'event p50': added('p50'),
  'event p99': added('p99'),
  'first p99': added('first'),
  'last p99': added('last'),
});
for (const base of names.filter(isBase)) {
  starts.printRatio(`cpu_per_stream_vs_${base}`, ({ unpaced }) =>
    unpaced.ratio('flyball', base, 'cpuMicros'),
  );
}
starts.printRatio('streams_per_second_c32_vs_undici', ({ unpaced }) =>
  unpaced.ratio('flyball', 'undici', 'perSecond'),
);
starts.printRatio('first_event_added_vs_1_ms', (start) => added('first')(start, 'flyball') / 1_000);
starts.printRatio('last_event_added_vs_1_ms', (start) => added('last')(start, 'flyball') / 1_000);
