// What does a governed call cost when the upstream uses TLS, as real providers do?
//
// Uses the same call as proxy.ts. Every proxy verifies the certificate and reuses its connections. Needs openssl.
// Run: make bench ONLY=tls

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FreshStarts } from './fresh-starts.ts';
import { loadInTurn, warmUp } from './load.ts';
import { writeLocalhostCertificate } from './localhost-certificate.ts';
import { installedPeers, isBase, type Peer, withPeers } from './peers/peer.ts';
import { chatRequest } from './prompt.ts';

const ROUNDS = 5;
const WARM_UP_SECONDS = 7;
const MANY = 32;
const BODY = chatRequest(1_024, false);

async function measure(peers: readonly Peer[]) {
  await warmUp(peers, BODY, MANY, WARM_UP_SECONDS);
  return loadInTurn(peers, BODY, MANY, ROUNDS);
}

const directory = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
try {
  const tls = writeLocalhostCertificate(directory);
  const names = installedPeers(['nginx', 'envoy', 'undici', 'flyball']);
  const starts = await FreshStarts.measure(5, () => withPeers(names, { tls }, measure));
  starts.printTable(`1 KB chat completion, ${MANY} at once`, names, {
    'CPU us/call': (slices, name) => slices.median(name, 'cpuMicros'),
    'calls/s': (slices, name) => slices.median(name, 'perSecond'),
  });
  for (const base of names.filter(isBase)) {
    starts.printRatio(`tls_cpu_per_call_vs_${base}`, (slices) => slices.ratio('flyball', base, 'cpuMicros'));
  }
  starts.printRatio('tls_calls_per_second_c32_vs_undici', (slices) =>
    slices.ratio('flyball', 'undici', 'perSecond'),
  );
} finally {
  rmSync(directory, { recursive: true });
}
