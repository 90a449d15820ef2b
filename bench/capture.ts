// What does capture cost `flyball run`?
//
// Startup time is the total duration of a run of `true`. Each call is 20 KB, reuses an open connection, and goes to a
// TLS upstream, either through the base URL or captured over HTTP/1.1 or HTTP/2. Needs openssl.
// Run: make bench ONLY=capture

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FreshStarts } from './fresh-starts.ts';
import { writeLocalhostCertificate } from './localhost-certificate.ts';
import { compiled } from './peers/peer.ts';
import { median } from './percentile.ts';
import { LOAD_CORE, startPinned } from './pinned-process.ts';

const FLYBALL = join(import.meta.dirname, '../bin/flyball');
const POLICY = join(import.meta.dirname, '../examples/policies/requests-per-agent.yaml');
const AGENT = [process.execPath, join(import.meta.dirname, 'capture-agent.ts')];
const STARTS_EACH = 7;

type Figures = Readonly<Record<'startMs' | 'mib' | 'plain' | 'http1' | 'http2', number>>;

function run(flags: readonly string[], command: readonly string[]): string {
  const own = ['--state', 'none', '--port', '0', '--health-port', '0', ...flags];
  return execFileSync(FLYBALL, ['run', ...own, '--', ...command], { encoding: 'utf8', stdio: 'pipe' });
}

function timeStart(mode: string): number {
  const startedMs = performance.now();
  run(['--policies', POLICY, '--capture', mode], ['true']);
  return performance.now() - startedMs;
}

function measure(url: string, caFile: string): Record<string, Figures> {
  const times = Array.from({ length: STARTS_EACH }, () => [timeStart('off'), timeStart('hooks')] as const);
  const flags = ['--upstream', `openai=${url}`, '--upstream-ca', caFile];
  const off = JSON.parse(run([...flags, '--capture', 'off'], AGENT));
  const hooks = JSON.parse(run(flags, [...AGENT, url]));
  return {
    off: { ...off, startMs: median(times.map(([ms]) => ms)) },
    hooks: { ...hooks, startMs: median(times.map(([, ms]) => ms)) },
  };
}

const directory = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
const { certificateFile, keyFile } = writeLocalhostCertificate(directory);
const upstream = await startPinned(LOAD_CORE, [
  process.execPath,
  compiled('upstream.js'),
  certificateFile,
  keyFile,
]);
try {
  const url = `https://localhost:${new URL(upstream.firstLine).port}/v1`;
  const starts = await FreshStarts.measure(3, async () => measure(url, certificateFile));
  const of = (figure: keyof Figures) => (start: Record<string, Figures>, mode: string) =>
    start[mode]?.[figure] ?? Number.NaN;
  starts.printTable('--capture', ['off', 'hooks'], {
    'start ms': of('startMs'),
    'MiB at rest': of('mib'),
    'plain CPU us': of('plain'),
    'HTTP/1.1 CPU us': of('http1'),
    'HTTP/2 CPU us': of('http2'),
  });
  const added = (figure: keyof Figures, start: Record<string, Figures>): number =>
    of(figure)(start, 'hooks') - of(figure)(start, 'off');
  starts.printRatio('capture_start_added_vs_70_ms', (start) => added('startMs', start) / 70);
  starts.printRatio('capture_memory_added_vs_5_mib', (start) => added('mib', start) / 5);
  for (const way of ['http1', 'http2'] as const)
    starts.printRatio(
      `capture_${way}_added_vs_400_us`,
      (start) => (of(way)(start, 'hooks') - of('plain')(start, 'hooks')) / 400,
    );
} finally {
  await upstream.stop();
  rmSync(directory, { recursive: true });
}
