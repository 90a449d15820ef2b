// Runs a control plane as a user would: `bin/flyball control` on its own core, and its etcd on the load generator's
// core.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { startMember } from '../../examples/processes/member.ts';
import { cpuMicros, residentBytes } from '../pinned-process.ts';
import { startEtcd } from './etcd.ts';

/** Counters since startup. */
type Counts = {
  /** Reports received from sidecars. */
  readonly reports: number;
  /** The number of entries in etcd's log, from any writer. */
  readonly etcdWrites: number;
};

export type Control = {
  /** HOST:PORT for sidecars. */
  readonly address: string;
  /** The URL for CLI commands. */
  readonly healthUrl: string;
  residentBytes(): number;
  /** CPU time since the start. It is read from the system, so a busy replica does not delay it. */
  cpuMicros(): number;
  counts(): Promise<Counts>;
  /** The number of sidecars that have acknowledged the newest policies. */
  upToDate(): Promise<number>;
  /** Changes the policy file. */
  setPolicies(policies: string): void;
  stop(): Promise<void>;
};

const FLYBALL = fileURLToPath(new URL('../../bin/flyball', import.meta.url));

// Make etcd and the replicas exit with this process, even if a timeout terminates it.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

/** Starts one replica on this core with these policies (YAML documents). */
export async function startControl(core: number, policies: string): Promise<Control> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
  const file = join(folder, 'policies.yaml');
  writeFileSync(file, policies);
  const etcd = await startEtcd(join(folder, 'etcd'));
  const replica = await startMember(
    'taskset',
    [
      ...['-c', `${core}`, FLYBALL, 'control', '--policies', file, '--etcd', etcd.url],
      ...['--listen', '127.0.0.1:0', '--health', '127.0.0.1:0', '--confirmation', 'none'],
    ],
    /sidecars on (\S+), metrics on (\S+)/,
  );
  const [, address = '', metrics = ''] = replica.said;
  return {
    address,
    healthUrl: new URL(metrics).origin,
    residentBytes: () => residentBytes(replica.pid),
    cpuMicros: () => cpuMicros(replica.pid),
    counts: async () => ({
      reports: await readMetric(metrics, 'flyball_control_reports_total'),
      etcdWrites: await readMetric(`${etcd.url}/metrics`, 'etcd_server_proposals_committed_total'),
    }),
    upToDate: () => readMetric(metrics, 'flyball_control_sidecars{policies="newest"}'),
    setPolicies: (changed) => writeFileSync(file, changed),
    stop: async () => {
      await replica.stop();
      await etcd.kill();
      rmSync(folder, { recursive: true });
    },
  };
}

/** The sum of all series whose names begin with `name`. */
export async function readMetric(url: string, name: string): Promise<number> {
  // Do not reuse connections: the server may close an idle one just as the next request is sent.
  const text = await (await fetch(url, { headers: { connection: 'close' } })).text();
  const values = text
    .split('\n')
    .flatMap((line) => (line.startsWith(name) ? [Number(line.split(' ')[1])] : []));
  return values.reduce((sum, value) => sum + value, 0);
}
