// What does it cost to save a budget for each of many users? Exits with 1 if a check fails.
//
// Run: make bench-saved-budgets [USERS=50000]

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Pool } from 'undici';
import { findFreePort } from '../examples/processes/free-port.ts';
import { FLYBALL, startMember } from '../examples/processes/member.ts';
import { temporaryFolder } from './checkout.ts';
import { cpuMicros, LOAD_CORE, pinLoad, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { printCheck } from './report.ts';
import { alternate } from './slices.ts';
import { readSum } from './turn/turn-proxy.ts';

const USERS = Number(process.argv[2] ?? 50_000);
const AT_ONCE = 30;
const CALLS_PER_ROUND = 3_000;
const BODY = chatRequest(1_024, false);
const EACH_USER = '{name: each-user, per: [user], unit: USD, budget: {limit: "3000.00", period: Total}}';
const ALL_USERS = '{name: all-users, unit: USD, budget: {limit: "300000.00", period: Total}}';

type Server = Awaited<ReturnType<typeof startServer>>;

const files = temporaryFolder();
const [SERVICE, OTHER] = [writePolicy('service', EACH_USER, ALL_USERS), writePolicy('other', ALL_USERS)];
const [full, empty] = [temporaryFolder(), temporaryFolder()];
const upstream = await startPinned(LOAD_CORE, [process.execPath, join(import.meta.dirname, 'upstream.ts')]);
pinLoad();

const first = await startServer('many', full, USERS);
await first.send(USERS);
await first.stop();

await measureCalls();
await countSyncs();
await measureStarts();
await upstream.stop();

/** The first rounds overlap with restoring the saved budgets. */
async function measureCalls(): Promise<void> {
  const one = await startServer('one', temporaryFolder(), 1);
  await one.send(CALLS_PER_ROUND);
  const many = await startServer('many', full, USERS);
  // The first scrape starts the measurement, and the compiler blocks the first calls.
  await many.readBlockMs();
  await many.send(CALLS_PER_ROUND / 2);
  await Promise.all([one.readBlockMs(), many.readBlockMs()]);
  const rounds = await alternate([one, many], 15, async ({ pid, send, readBlockMs }: Server) => {
    const before = cpuMicros(pid);
    await send(CALLS_PER_ROUND);
    return { cpuMicros: (cpuMicros(pid) - before) / CALLS_PER_ROUND, blockMs: await readBlockMs() };
  });
  await Promise.all([one.stop(), many.stop()]);
  const ratio = rounds.ratio('many', 'one', 'cpuMicros');
  const [manyMicros, oneMicros] = ['many', 'one'].map((name) => rounds.median(name, 'cpuMicros').toFixed(0));
  printCheck(
    ratio <= 2,
    `a call takes ${manyMicros} µs of CPU with ${USERS} users, and ${oneMicros} µs with one: ${ratio.toFixed(2)} times`,
  );
  const blockMs = rounds.median('many', 'blockMs');
  printCheck(
    blockMs <= 25,
    `the longest block of the event loop in the median round is ${blockMs.toFixed(0)} ms`,
  );
  const [manyMs, oneMs] = ['many', 'one'].map((name) => rounds.largest(name, 'blockMs').toFixed(0));
  console.log(`       in the worst round it is ${manyMs} ms, and ${oneMs} ms with one user`);
}

/** A sync blocks the event loop if the main thread makes it. That thread's id is the process id. */
async function countSyncs(): Promise<void> {
  const trace = join(files, 'trace');
  const strace = ['strace', '-D', '-f', '--seccomp-bpf', '-qq', '-o', trace, '-e', 'trace=fsync,fdatasync'];
  const server = await startServer('many', full, USERS, strace);
  await server.send(CALLS_PER_ROUND);
  await server.stop();
  const threads = readFileSync(trace, 'utf8').match(/^\d+(?= +f(?:data)?sync\()/gm) ?? [];
  const blocking = threads.filter((thread) => Number(thread) === server.pid).length / CALLS_PER_ROUND;
  printCheck(
    threads.length > 0 && blocking <= 0.3,
    `a call makes ${blocking.toFixed(3)} blocking syncs, and ${(threads.length / CALLS_PER_ROUND).toFixed(3)} in all`,
  );
}

/** Both folders have the run's own budget. The bound leaves room for noise. */
async function measureStarts(): Promise<void> {
  const words = ['run', '--policies', OTHER, '--port', '0', '--health-port', '0', '--', 'true'];
  const homes = Object.entries({ full, empty }).map(([name, home]) => ({ name, home }));
  const runs = await alternate(homes, 15, ({ home }) => {
    const startMs = performance.now();
    execFileSync(FLYBALL, words, { env: { PATH: process.env.PATH, HOME: home }, stdio: 'ignore' });
    return Promise.resolve({ ms: performance.now() - startMs });
  });
  const ratio = runs.ratio('full', 'empty', 'ms');
  const [fullMs, emptyMs] = homes.map(({ name }) => runs.median(name, 'ms').toFixed(0));
  printCheck(
    ratio <= 1.1,
    `a run with another policy takes ${fullMs} ms in that folder, and ${emptyMs} ms in an empty one: ${ratio.toFixed(2)} times`,
  );
}

function writePolicy(name: string, ...limits: string[]): string {
  const path = join(files, `${name}.yaml`);
  const head = `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: ${name}}\n`;
  writeFileSync(path, `${head}spec: {limits: [${limits}]}\n`);
  return path;
}

/** Starts `flyball serve` with its default state folder in `home`. Its calls come from `users` users in turn. */
async function startServer(name: string, home: string, users: number, before: readonly string[] = []) {
  const [port, healthPort] = [await findFreePort(), await findFreePort()];
  const flags = {
    policies: SERVICE,
    port,
    'health-port': healthPort,
    'page-port': 'off',
    upstream: `openai=${upstream.firstLine}/v1`,
  };
  const env = ['-i', `PATH=${process.env.PATH}`, `HOME=${home}`];
  const serve = [FLYBALL, 'serve', ...Object.entries(flags).flatMap(([flag, to]) => [`--${flag}`, `${to}`])];
  // It gets both cores, or else its other threads would delay the event loop.
  const words = [...env, 'taskset', '-c', `${SUBJECT_CORE},${LOAD_CORE}`, ...before, ...serve];
  const { pid, stop } = await startMember('env', words, new RegExp(`:${port}`));
  const pool = new Pool(`http://127.0.0.1:${port}`, { connections: AT_ONCE });
  let sent = 0;
  const call = async (): Promise<void> => {
    // The step is prime, so consecutive users are far apart in the file, and all get their turn.
    const headers = {
      'content-type': 'application/json',
      'flyball-user': `user-${(sent++ * 7_919) % users}`,
    };
    const path = '/openai/v1/chat/completions';
    const { statusCode, body } = await pool.request({ method: 'POST', path, headers, body: BODY });
    const text = await body.text();
    if (statusCode !== 200) throw new Error(`a call got ${statusCode}: ${text}`);
  };
  const send = async (calls: number): Promise<void> => {
    const end = sent + calls;
    const repeat = async (): Promise<void> => {
      while (sent < end) await call();
    };
    await Promise.all(Array.from({ length: AT_ONCE }, repeat));
  };
  const longestDelay = /^flyball_event_loop_delay_seconds(?=.*statistic="max").* (\S+)$/gm;
  return {
    name,
    pid,
    send,
    readBlockMs: async () => 1_000 * (await readSum(`http://127.0.0.1:${healthPort}/metrics`, longestDelay)),
    stop: () => pool.close().then(stop),
  };
}
