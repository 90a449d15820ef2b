// What does a fence add to a coding agent's turn?
//
// Two sidecars call one provider over TLS, one of them through a real relay. Exits with 1 if a check fails.
// Run: make bench-fence

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { SignJWT } from 'jose';
import { DAY_MS } from '../core/common/time-units.ts';
import { findFreePort } from '../examples/processes/free-port.ts';
import { FLYBALL, startMember } from '../examples/processes/member.ts';
import { RELAY_AUDIENCE } from '../lib/agent-env/fence.ts';
import { createAuthority, issue } from '../operator/kube/certificates/certificate-authority.ts';
import { temporaryFolder } from './checkout.ts';
import { FreshStarts } from './fresh-starts.ts';
import { cpuMicros, familyBytes, LOAD_CORE, pinLoad, startPinned } from './pinned-process.ts';
import { printCheck } from './report.ts';
import { alternate } from './slices.ts';
import { Conversation } from './turn/conversation.ts';
import { MESSAGES } from './turn/messages.ts';
import { SIDECARS } from './turn/proxies.ts';
import { startServe } from './turn/serve.ts';

/** This address reaches the provider on loopback, but a sidecar does not take it for its own pod. */
const OUTSIDE = '0.0.0.0';
const CONVERSATIONS = 8;
const TURNS = 10;
const ROUNDS = 5;
/** Two Node processes may differ by a fifth in CPU time, and by 20 MiB. */
const STARTS = 5;
/** The mean size of the requests of the benchmark `turn`. */
const START_BYTES = 285_000;

const folder = temporaryFolder();
const authority = await createAuthority(DAY_MS, Date.now());
const certificate = await issue(authority, { names: [OUTSIDE, '127.0.0.1'], lastsMs: DAY_MS }, Date.now());
const clusterKeys = generateKeyPairSync('rsa', { modulusLength: 2_048 });
const token = await new SignJWT({
  sub: 'agent',
  aud: RELAY_AUDIENCE,
  'kubernetes.io': { namespace: 'default' },
})
  .setProtectedHeader({ alg: 'RS256' })
  .setExpirationTime('1h')
  .sign(clusterKeys.privateKey);
const files = { 'ca.crt': authority.cert, 'tls.crt': certificate.cert, 'tls.key': certificate.key, token };
for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);

pinLoad();
const provider = await startPinned(LOAD_CORE, [
  process.execPath,
  join(import.meta.dirname, 'turn/provider.ts'),
]);
const connections = new Set<Socket>();
const providerPort = await listen(
  createTlsServer({ ...certificate, noDelay: true }, (socket) => {
    connections.add(socket);
    const plain = connect({
      port: Number(new URL(provider.firstLine).port),
      host: '127.0.0.1',
      noDelay: true,
    });
    socket.on('error', () => undefined).once('close', () => connections.delete(socket) && plain.destroy());
    socket.pipe(plain).pipe(socket);
  }),
);
const relay = await startRelay();
// In a cluster, each side resolves one name for a connection. Here neither does.
const FENCE = { FLYBALL_RELAY: `https://127.0.0.1:${relay.port}`, FLYBALL_RELAY_FILES: folder };

const starts = await FreshStarts.measure(STARTS, measure);
for (const [kind, how] of [
  ['open', 'an open'],
  ['fresh', 'a new'],
] as const) {
  const ratioOf = (start: Start): number => start[kind].ratio('fenced', 'direct', 'ms');
  const ratio = starts.median(ratioOf);
  const ms = (name: string, figure: 'ms' | 'relayMs'): string =>
    starts.median((start) => start[kind].median(name, figure)).toFixed(1);
  starts.printRatio(`fence_${kind}_connection_cpu_vs_direct`, ratioOf);
  printCheck(
    ratio <= 1.3,
    `a turn on ${how} connection takes ${ms('fenced', 'ms')} ms of CPU with a fence, and ${ms('direct', 'ms')} ms without: ${ratio.toFixed(2)} times`,
  );
  console.log(`       the relay takes ${ms('fenced', 'relayMs')} ms`);
}
const [directMib = 0, fencedMib = 0] = [0, 1].map((side) => starts.median(({ mib }) => mib[side] ?? 0));
printCheck(
  fencedMib - directMib <= 10,
  `the sidecar's peak memory is ${fencedMib.toFixed(0)} MiB with a fence, and ${directMib.toFixed(0)} MiB without`,
);
console.log(`       that of the relay is ${peakMib(relay).toFixed(0)} MiB`);
await Promise.all([relay.stop(), provider.stop()]);
process.exit();

type Start = Awaited<ReturnType<typeof measure>>;

async function measure() {
  const sides = [await startSide('direct', {}), await startSide('fenced', FENCE)];
  await alternate(sides, ROUNDS, (side) => side.play(false));
  const open = await alternate(sides, ROUNDS, (side) => side.play(false));
  const fresh = await alternate(sides, ROUNDS, (side) => side.play(true));
  const mib = sides.map(peakMib);
  await Promise.all(sides.map((side) => side.stop()));
  return { open, fresh, mib };
}

function peakMib({ pid }: { readonly pid: number }): number {
  return familyBytes(pid, 'VmHWM') / 2 ** 20;
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port; // A TCP server has such an address.
}

async function startRelay() {
  const keys = JSON.stringify({ keys: [clusterKeys.publicKey.export({ format: 'jwk' })] });
  const apiPort = await listen(createHttpsServer(certificate, (_, response) => response.end(keys)));
  const port = await findFreePort();
  const variables = {
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: apiPort,
    FLYBALL_RELAY_LISTEN: `127.0.0.1:${port}`,
    FLYBALL_RELAY_HEALTH: '127.0.0.1:0',
    FLYBALL_RELAY_HOSTS: OUTSIDE,
    FLYBALL_RELAY_TLS: folder,
    FLYBALL_RELAY_SERVICE_ACCOUNT: folder,
    FLYBALL_GRACE: '0s',
  };
  const words = [
    '-i',
    ...Object.entries(variables).map((entry) => entry.join('=')),
    'taskset',
    '-c',
    `${LOAD_CORE}`,
  ];
  const member = await startMember('env', [...words, FLYBALL, 'relay'], /listening for sidecars/);
  return { port, pid: member.pid, stop: () => member.stop() };
}

async function startSide(name: string, env: NodeJS.ProcessEnv) {
  const { process: sidecar } = await startServe(`https://${OUTSIDE}:${providerPort}`, {
    policy: SIDECARS.flyball,
    words: ['--upstream-ca', join(folder, 'ca.crt'), '--summary', 'none'],
    env,
  });
  /** Resolves to the CPU time of one turn. With `reconnects`, the provider closes its connections after each turn. */
  const play = async (reconnects: boolean) => {
    const baseOf = () => `${sidecar.firstLine}/${MESSAGES.provider}`;
    const conversations = Array.from(
      { length: CONVERSATIONS },
      () => new Conversation(MESSAGES, { baseOf }, START_BYTES),
    );
    const talk = () => Promise.all(conversations.map((conversation) => conversation.talk(1)));
    await talk();
    const before = [sidecar.cpuMicros(), cpuMicros(relay.pid)] as const;
    for (let turn = 0; turn < TURNS; turn++) {
      if (reconnects) await Promise.all([...connections].map((socket) => once(socket.end(), 'close')));
      await talk();
    }
    const toMs = (micros: number): number => micros / 1_000 / (TURNS * CONVERSATIONS);
    const sample = {
      ms: toMs(sidecar.cpuMicros() - before[0]),
      relayMs: toMs(cpuMicros(relay.pid) - before[1]),
    };
    for (const conversation of conversations) conversation.close();
    return sample;
  };
  return { name, play, pid: sidecar.pid, stop: () => sidecar.stop() };
}
