// What do custom keys and overrides cost a call?
//
// A 1 KB chat completion with a user token and a tag, through the three limits of bench/proxy.ts, and through the same
// limits per label, claim and tag, with `match.keys` and overrides.
// Run: make bench ONLY=keys

import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SignJWT } from 'jose';
import { FreshStarts } from './fresh-starts.ts';
import { load, SLICE_SECONDS } from './load.ts';
import { POLICIES, startFlyball } from './peers/flyball.ts';
import { chatUrl, compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { alternate } from './slices.ts';

const ROUNDS = 15;
const WARM_UP_SECONDS = 7;
const MANY = 32;

const WITH_KEYS = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
  - name: calls
    per: ["label:team"]
    unit: Requests
    rates: [{limit: 50M, window: 1m}]
    overrides:
    - {key: {"label:team": "sales-*"}, limit: 1}
    - {key: {"label:team": research}, limit: 100M, until: "2100-01-01T00:00:00Z"}
  - {name: tokens, per: [model, "claim:group"], unit: TotalTokens, rates: [{limit: 100G, window: 1m}]}
  - {name: at-once, match: {keys: {"label:team": ["res*"]}}, per: ["tag:project"], unit: Concurrency, max: 1000}
`;

const { publicKey, privateKey } = generateKeyPairSync('ed25519');
const token = new SignJWT({ sub: 'ann', group: 'staff' }).setProtectedHeader({ alg: 'EdDSA' });
const headers = {
  'flyball-user-token': await token.setExpirationTime('1d').sign(privateKey),
  'flyball-tag-project': 'search',
};
const body = chatRequest(1_024, false);

const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
process.once('exit', () => rmSync(folder, { recursive: true }));
const keyFile = join(folder, 'user-key.pem');
writeFileSync(keyFile, publicKey.export({ format: 'pem', type: 'spki' }));
const env = { ...withoutProxies(process.env), FLYBALL_USER_KEYS: keyFile, FLYBALL_LABELS: 'team=research' };

async function measure() {
  const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
  const start = async (name: string, policies: string) => {
    const subject = await startFlyball(`${upstream.firstLine}/v1`, env, policies);
    const request = { url: chatUrl(`${subject.firstLine}/openai/v1`), body, headers };
    return { name, subject, slice: () => load(request, MANY, SLICE_SECONDS, subject) };
  };
  const peers = [await start('without', POLICIES), await start('with', WITH_KEYS)];
  try {
    await alternate(peers, WARM_UP_SECONDS / SLICE_SECONDS, ({ slice }) => slice());
    return await alternate(peers, ROUNDS, ({ slice }) => slice());
  } finally {
    await Promise.all([upstream.stop(), ...peers.map(({ subject }) => subject.stop())]);
  }
}

const starts = await FreshStarts.measure(7, measure);
starts.printTable(`1 KB chat completion, ${MANY} at once`, ['without', 'with'], {
  'CPU us/call': (slices, name) => slices.median(name, 'cpuMicros'),
  'calls/s': (slices, name) => slices.median(name, 'perSecond'),
});
starts.printRatio('custom_keys_cpu_vs_without', (slices) => slices.ratio('with', 'without', 'cpuMicros'));
