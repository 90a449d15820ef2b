// What does a call under a shared limit cost, when the sidecar decides it and when the owner does?
//
// Sends a 1 KB chat completion under one limit that is never reached. The control plane runs on the load generator's
// core, so that it does not compete with the sidecar, as if it were on another machine.
// Run: npm run build, then npx --no-install node bench/shared-calls.ts

import { load } from './load.ts';
import { type Control, startControl } from './peers/control.ts';
import { startFlyball, startSharingFlyball } from './peers/flyball.ts';
import { chatUrl, compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, type PinnedProcess, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 9;
const SECONDS = 1;
const WARM_UP_SECONDS = 5;
const MANY = 32;
const BODY = chatRequest(1_024, false);

/**
 * A sidecar enforces a rate locally from its leased share. In failure mode `Open`, a concurrency limit is not leased,
 * so each call needs a reserve request.
 */
const RATE = 'unit: Requests, rates: [{limit: 100G, window: 1m}]';
const SLOTS = 'unit: Concurrency, max: 1000000';

const policiesFor = (limit: string): string => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  failureMode: Open
  limits:
  - {name: calls, ${limit}}
`;

const env = withoutProxies(process.env);
const stops: (() => Promise<void>)[] = [];

async function started<Running extends Pick<PinnedProcess, 'stop'>>(
  starting: Promise<Running>,
): Promise<Running> {
  const running = await starting;
  stops.unshift(running.stop);
  return running;
}

try {
  const upstream = await started(startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]));
  const origin = `${upstream.firstLine}/v1`;
  const control = (limit: string): Promise<Control> => started(startControl(LOAD_CORE, policiesFor(limit)));
  const [sharingRate, givingSlots] = [await control(RATE), await control(SLOTS)];
  const sharing = ({ address }: Control): Promise<PinnedProcess> =>
    started(startSharingFlyball(origin, env, address));
  const peers = [
    { name: 'own', process: await started(startFlyball(origin, env, policiesFor(RATE))) },
    { name: 'shared', process: await sharing(sharingRate) },
    { name: 'own slots', process: await started(startFlyball(origin, env, policiesFor(SLOTS))) },
    { name: 'asked for', process: await sharing(givingSlots) },
  ].map((peer) => ({ ...peer, url: chatUrl(`${peer.process.firstLine}/openai/v1`) }));
  for (const { url } of peers) await load({ url, body: BODY }, MANY, WARM_UP_SECONDS);
  const one = await alternate(peers, ROUNDS, ({ url }) => load({ url, body: BODY }, 1, SECONDS));
  const many = await alternate(peers, ROUNDS, ({ url, process }) =>
    load({ url, body: BODY }, MANY, SECONDS, process),
  );
  printTable(
    ['limit', 'c=1 p50 us', 'p99 us', `c=${MANY} calls/s`, 'p99 ms', 'CPU us/call'],
    peers.map(({ name }) => [
      name,
      one.median(name, 'p50Micros').toFixed(0),
      one.median(name, 'p99Micros').toFixed(0),
      many.median(name, 'perSecond').toFixed(0),
      (many.median(name, 'p99Micros') / 1_000).toFixed(2),
      many.median(name, 'cpuMicros').toFixed(1),
    ]),
  );
  printRatio('shared_call_cpu_vs_own', many.ratio('shared', 'own', 'cpuMicros'));
  printRatio('shared_call_p50_c1_vs_own', one.ratio('shared', 'own', 'p50Micros'));
  printRatio('asked_call_cpu_vs_own', many.ratio('asked for', 'own slots', 'cpuMicros'));
  printRatio('asked_call_p50_c1_vs_own', one.ratio('asked for', 'own slots', 'p50Micros'));
} finally {
  for (const stop of stops) await stop();
}
