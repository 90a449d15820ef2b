// What does a governed call cost in each API?
//
// A request of 1 KB through one flyball with the limits of `proxy`, against the same call through U (the barest proxy on
// undici), 32 at once. A stream has 50 pieces of text. U forwards a signed call as it is. U has no WebSockets, so a
// response on a socket is compared with the same events over HTTP.
// Run: make bench ONLY=apis

import { SignatureV4 } from '@smithy/signature-v4';
import { Sha256 } from '../sidecar/upstream/aws/signature.ts';
import { RESPONSES, SAMPLES, type Sample } from './apis/samples.ts';
import { load } from './load.ts';
import { startUpstreamsFlyball } from './peers/flyball.ts';
import { compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import type { Request } from './raw-client.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 5;
const WARM_UP_ROUNDS = 8;
const SLICE_SECONDS = 0.2;
const MANY = 32;

const KEYS = { accessKeyId: 'AKIABENCH', secretAccessKey: 'bench' };

async function signed(request: Request): Promise<Request> {
  const { url, body } = request;
  const signer = new SignatureV4({
    credentials: KEYS,
    region: 'us-east-1',
    service: 'bedrock',
    sha256: Sha256,
  });
  const { headers } = await signer.sign({
    ...{ method: 'POST', protocol: url.protocol, hostname: url.hostname, path: url.pathname },
    ...{ headers: { host: url.host }, body },
  });
  return { ...request, headers };
}

const env = withoutProxies(process.env);
const server = await startPinned(LOAD_CORE, [process.execPath, compiled('apis/sample-upstream.js')]);
const origin = server.firstLine;
const relay = await startPinned(
  SUBJECT_CORE,
  [process.execPath, compiled('peers/undici-proxy.js'), origin],
  env,
);
const flyball = await startUpstreamsFlyball(
  SAMPLES.map(({ name, api }) => `${name}=${api && `${api}+`}${origin}/${name}`),
  { ...env, AWS_ACCESS_KEY_ID: KEYS.accessKeyId, AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey },
);

/** The same call for U and for flyball. */
async function pairOf({ name, path, request }: Sample) {
  const body = JSON.stringify(request);
  const ours = { url: new URL(`${flyball.firstLine}/upstream/${name}${path}`), body };
  const bare = { url: new URL(`${relay.firstLine}/${name}${path}`), body };
  return { name, bare, ours: name.endsWith('-signed') ? await signed(ours) : ours };
}

try {
  const pairs = await Promise.all(SAMPLES.map(pairOf));
  for (const { bare, ours } of pairs.filter(({ name }) => name === 'responses-stream')) {
    const body = JSON.stringify({ type: 'response.create', ...RESPONSES.request });
    const url = new URL(ours.url.href.replace('http', 'ws'));
    pairs.push({ name: 'responses-socket', bare, ours: { url, body } });
  }
  const measure = ({ bare, ours }: (typeof pairs)[number], rounds: number) => {
    const peers = [
      { name: 'undici', request: bare, subject: relay },
      { name: 'flyball', request: ours, subject: flyball },
    ];
    return alternate(peers, rounds, ({ request, subject }) => load(request, MANY, SLICE_SECONDS, subject));
  };
  for (const pair of pairs) await measure(pair, WARM_UP_ROUNDS);
  const results = [];
  for (const pair of pairs) results.push({ name: pair.name, slices: await measure(pair, ROUNDS) });
  printTable(
    ['CPU us/call', 'undici', 'flyball'],
    results.map(({ name, slices }) => [
      name,
      ...['undici', 'flyball'].map((peer) => slices.median(peer, 'cpuMicros').toFixed(0)),
    ]),
  );
  for (const { name, slices } of results)
    printRatio(`${name.replace('-', '_')}_cpu_vs_undici`, slices.ratio('flyball', 'undici', 'cpuMicros'));
} finally {
  await Promise.all([server, relay, flyball].map((each) => each.stop()));
}
