// How long does a call wait while the sidecar asks the kernel for the caller's account?
//
// Only a sidecar that lends a credential asks, once for each connection. The kernel lists every socket of the machine,
// so the second table is measured beside many idle ones.
// Run: make build, then npx --no-install node bench/accounts.ts

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { findFreePort } from '../examples/processes/free-port.ts';
import { listen } from '../lib/runtime/listen.ts';
import { ROOT, temporaryFolder } from './checkout.ts';
import { compiled } from './peers/peer.ts';
import { LOAD_CORE, pinLoad, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 200;
const IDLE_CONNECTIONS = 5_000;
const BODY = chatRequest(1_024, false);

type Subject = { readonly name: string; readonly port: number; readonly agent: Agent };

const folder = temporaryFolder();
writeFileSync(join(folder, 'key'), 'sk-dummy-provider-key-0123456789');

/** Both sidecars hold a key, so they differ only in the lookup. */
async function startSidecar(upstream: string, flags: readonly string[]) {
  const port = await findFreePort();
  const words = ['run', '--port', String(port), '--health-port', '0', '--state', 'none', ...flags];
  const env = {
    PATH: process.env.PATH,
    HOME: folder,
    OPENAI_BASE_URL: `${upstream}/v1`,
    FLYBALL_PROVIDER_KEYS: `openai=${join(folder, 'key')}`,
  };
  const agent = ['sh', '-c', 'echo started; exec sleep 3600'];
  const running = await startPinned(SUBJECT_CORE, [join(ROOT, 'bin/flyball'), ...words, '--', ...agent], env);
  return { ...running, port };
}

async function timeCall({ port, agent }: Subject): Promise<{ ms: number }> {
  const startMs = performance.now();
  const headers = { authorization: 'Bearer flyball-placeholder', 'content-type': 'application/json' };
  const sent = request({
    host: '127.0.0.1',
    port,
    method: 'POST',
    path: '/openai/v1/chat/completions',
    headers,
    agent,
  });
  const [response] = await once(sent.end(BODY), 'response');
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`the call failed: ${body}`);
  return { ms: performance.now() - startMs };
}

async function measure(title: string, subjects: readonly Subject[]): Promise<void> {
  const slices = await alternate(subjects, ROUNDS, timeCall);
  printTable(
    [title, 'median ms'],
    subjects.map(({ name }) => [name, slices.median(name, 'ms').toFixed(1)]),
  );
  for (const kind of ['kept', 'new'])
    printRatio(
      `account_check_${kind}_${title}`,
      slices.ratio(`checked, ${kind}`, `unchecked, ${kind}`, 'ms'),
    );
}

pinLoad();
const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
const sidecars = {
  unchecked: await startSidecar(upstream.firstLine, ['--accounts', 'any']),
  checked: await startSidecar(upstream.firstLine, []),
};
try {
  const subjects = Object.entries(sidecars).flatMap(([name, { port }]) => [
    { name: `${name}, kept`, port, agent: new Agent({ keepAlive: true }) },
    { name: `${name}, new`, port, agent: new Agent() },
  ]);
  await measure('quiet', subjects);
  const idlePort = await listen(createServer((socket) => socket.unref()).unref(), '127.0.0.1', 0);
  for (let count = 0; count < IDLE_CONNECTIONS; count++) {
    const socket = connect(idlePort, '127.0.0.1');
    await once(socket, 'connect');
    socket.unref();
  }
  await measure('crowded', subjects);
} finally {
  await Promise.all([upstream, ...Object.values(sidecars)].map((each) => each.stop()));
}
