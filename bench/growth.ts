// What do ten times as many policies and files cost?
//
// All figures are CPU time. Every policy applies to the agent, which is the worst case. A block is the longest turn of
// the event loop, from an edit until its revision is active: calls wait that long at most.
// Run: make build-bench etcd, then npx --no-install node bench/main.ts growth

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { longestBlock, monitorVariables } from './longest-block.ts';
import { startEtcd } from './peers/etcd.ts';
import { FLYBALL } from './peers/flyball.ts';
import { cpuMicros } from './pinned-process.ts';
import { printRatio, printTable } from './report.ts';

const POLICIES_IN_FILE = 10;
/** The registry holds about 6,000 policies, and fewer if all change at once. */
const CONTROL_PART = 0.3;
const SETTLE_MS = 2_000;
const REST_MS = 3_000;
const CALLS = 10;

const root = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
const children = new Set<ChildProcess>();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(root, { recursive: true, force: true, maxRetries: 3 });
});

function writePolicies(folder: string, files: number, limit: number): void {
  const policyOf = (name: string): string => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ${name}}
spec:
  limits:
  - {name: calls, per: [agent], unit: Requests, rates: [{limit: ${limit}, window: 1h}]}
`;
  for (let file = 0; file < files; file++) {
    const policies = Array.from({ length: POLICIES_IN_FILE }, (_, i) => policyOf(`p${file}-${i}`));
    writeFileSync(join(folder, '.next'), policies.join('---\n'));
    renameSync(join(folder, '.next'), join(folder, `${file}.yaml`));
  }
}

function createPolicies(files: number): string {
  const folder = mkdtempSync(join(root, 'policies-'));
  writePolicies(folder, files, 1_000);
  return folder;
}

function start(...words: readonly string[]) {
  const env = { PATH: process.env.PATH, XDG_STATE_HOME: root, ...monitorVariables(root) };
  const child = spawn(FLYBALL, words, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  children.add(child);
  const lines = createInterface(child.stderr)[Symbol.asyncIterator]();
  return {
    pid: child.pid ?? 0,
    /** Waits for the next line of this form, and returns its first group. */
    said: async (form: RegExp): Promise<string> => {
      for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
        const match = form.exec(line.value);
        if (match !== null) return match[1] ?? '';
      }
      throw new Error(`flyball ${words[0]} ended before it said ${form}`);
    },
    stop: async (): Promise<void> => {
      child.kill('SIGKILL');
      await once(child, 'exit');
    },
  };
}

async function cpuMsOf(pid: number, work: () => Promise<unknown>): Promise<number> {
  const before = cpuMicros(pid);
  await work();
  return (cpuMicros(pid) - before) / 1_000;
}

async function blockMsOf(pid: number, work: () => Promise<unknown>): Promise<number> {
  return (await longestBlock(root, pid, work)).cpuMs;
}

function checkMs(path: string): number {
  // The second line of `times` has the user and system time of the shell's children.
  const printed = execFileSync('sh', ['-c', '"$0" check "$1" >/dev/null; times', FLYBALL, path], {
    encoding: 'utf8',
  });
  const times = [...printed.matchAll(/(\d+)m([\d.]+)s/g)].slice(2);
  return 1_000 * times.reduce((sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds), 0);
}

const SERVE = ['serve', '--port', '0', '--health-port', '0'];
const ACTIVE = /revision \d+ is active/;

async function measureFiles(files: number, upstream: string): Promise<Record<string, number>> {
  const folder = createPolicies(files);
  const { pid, said, stop } = start(...SERVE, '--policies', folder, '--upstream', `tools=${upstream}`);
  const url = await said(/(http:\/\/127\.0\.0\.1:\d+)/);
  await pause(SETTLE_MS);
  const restMs = await cpuMsOf(pid, () => pause(REST_MS));
  const call = async (): Promise<void> => {
    const response = await fetch(`${url}/upstream/tools/search`);
    if (!response.ok) throw new Error(await response.text());
    await response.arrayBuffer();
  };
  const edit = (count: number, limit: number) => () => {
    writePolicies(folder, count, limit);
    return said(ACTIVE);
  };
  await call();
  const callsMs = await cpuMsOf(pid, async () => {
    for (let i = 0; i < CALLS; i++) await call();
  });
  const figures = {
    'at rest, % of a core': (100 * restMs) / REST_MS,
    'a call under all of them, ms': callsMs / CALLS,
    'one file changes: block, ms': await blockMsOf(pid, edit(1, 2_000)),
    'all files change: block, ms': await blockMsOf(pid, edit(files, 3_000)),
  };
  await stop();
  return { ...figures, 'check, ms': checkMs(folder) };
}

async function measureControl(files: number): Promise<Record<string, number>> {
  const folder = createPolicies(files);
  const etcd = await startEtcd(join(root, `etcd-${files}`));
  const listen = ['--listen', '127.0.0.1:0', '--health', '127.0.0.1:0'];
  const replica = start('control', '--policies', folder, '--etcd', etcd.url, ...listen);
  const sidecar = start(...SERVE, '--control', `http://${await replica.said(/sidecars on ([^\s,]+)/)}`);
  await sidecar.said(ACTIVE);
  const figures: Record<string, number> = {};
  for (const [name, count] of [
    ['one file changes', 1],
    ['all files change', files],
  ] as const) {
    figures[`${name}: block of a replica, ms`] = await blockMsOf(replica.pid, async () => {
      figures[`${name}: block of its sidecar, ms`] = await blockMsOf(sidecar.pid, () => {
        writePolicies(folder, count, 2_000 + count);
        return sidecar.said(ACTIVE);
      });
    });
  }
  await Promise.all([sidecar.stop(), replica.stop(), etcd.kill()]);
  return figures;
}

function measureKeys(keys: number): Record<string, number> {
  const file = join(root, 'translations.json');
  writeFileSync(
    file,
    JSON.stringify(Object.fromEntries(Array.from({ length: keys }, (_, i) => [`key.${i}`, 'hi']))),
  );
  return { 'check of a map with 4,000 or 40,000 keys, ms': checkMs(file) };
}

const server = createServer((_, response) => response.end('{}')).listen(0, '127.0.0.1');
await once(server, 'listening');
const upstream = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const measure = async (files: number): Promise<Record<string, number>> => ({
  ...(await measureFiles(files, upstream)),
  ...(await measureControl(files * CONTROL_PART)),
  ...measureKeys(40 * files),
});
const [small, large] = [await measure(100), await measure(1_000)];
const ratioOf = (name: string): number => (large[name] ?? 0) / (small[name] ?? 0);
console.log('1x: 1,000 policies in 100 files. 10x: 10,000 policies in 1,000 files. All figures are CPU time');
console.log('With a control plane: 300 and 3,000 policies');
printTable(
  ['', '1x', '10x', '10x / 1x'],
  Object.keys(small).map((name) => [
    name,
    ...[small[name] ?? 0, large[name] ?? 0, ratioOf(name)].map((figure) => figure.toFixed(1)),
  ]),
);
printRatio('growth_rest_10x_vs_1x', ratioOf('at rest, % of a core'));
printRatio('growth_check_10x_vs_1x', ratioOf('check, ms'));
process.exit(0);
