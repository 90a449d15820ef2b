// Every fix that the doctor offers is run by a test, as it is printed.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { BEFORE_INSTALL_CHECKS } from '../../../cli/doctor/before-install.ts';
import { CHECKS, diagnose } from '../../../cli/doctor/checks.ts';
import { findPrograms } from '../../operator/kube/api-server/api-server.ts';
import { startEtcd } from '../../operator/store/etcd.ts';
import { HEALTHY, replicaOf } from './healthy-cluster.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** Checks whose fix is not run through `fix('CHECK')` or `runFix('CHECK')`, each with the test that runs it. */
const RUN_BY: Readonly<Record<string, string>> = {
  'namespace-ending': 'test/chart/before-install.system.test.ts',
  'calls-past-sidecar': 'e2e/default-chart/bypasses.ts',
};

/** Checks whose fix is prose, because no command can apply it from where the doctor runs. */
const NO_COMMAND = [
  'clock-off',
  'hub-unreachable',
  'kubernetes-old',
  'traffic-restricted',
  'calls-may-go-past',
  'sidecar-never-called',
  'gateway-without-policy',
  'gateway-not-selected',
];

const NAMES = [...CHECKS, ...BEFORE_INSTALL_CHECKS].map(({ name }) => name);

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

describe("the doctor's fixes", () => {
  it('are each exercised by a test', () => {
    const tests = globSync(['e2e/**/*.ts', 'test/{operator/kube/api-server,chart}/**/*.test.ts'], {
      cwd: ROOT,
    }).map(read);
    const run = [...tests.join().matchAll(/\b(?:fix|runFix)\(\s*'([a-z-]+)'/g)].map(([, check]) => check);
    const elsewhere = Object.entries(RUN_BY).flatMap(([check, file]) =>
      read(file).includes(check) ? [check] : [],
    );
    const known = [...run, ...elsewhere, ...NO_COMMAND];
    const notRun = NAMES.filter((name) => !known.includes(name));
    expect(notRun, 'no test runs their fix: use Doctor.fix of e2e/doctor.ts, or add a row to RUN_BY').toEqual(
      [],
    );
    expect(
      [...elsewhere, ...NO_COMMAND].filter((name) => !NAMES.includes(name)),
      'no such checks',
    ).toEqual([]);
  });

  it('make a full etcd writable again', async () => {
    const etcd = await startEtcd(['--quota-backend-bytes', String(2 ** 20)]);
    onTestFinished(() => etcd.stop());
    const env = {
      PATH: `${findPrograms()}:${process.env.PATH}`,
      ETCDCTL_ENDPOINTS: etcd.url.origin,
      ETCDCTL_COMMAND_TIMEOUT: '60s',
      ETCDCTL_DIAL_TIMEOUT: '60s',
    };
    const shell = (line: string, input = ''): string =>
      execFileSync('sh', ['-ec', line], { env, input, encoding: 'utf8', stdio: 'pipe' });
    const put = (): string => shell('etcdctl put key', 'x'.repeat(300_000));
    expect(() => Array.from({ length: 50 }, put)).toThrow('database space exceeded');
    // Replicas compact too, but that does not free the space.
    const { header } = JSON.parse(shell('etcdctl get none -w json')) as { header: { revision: number } };
    shell(`etcdctl compact --physical ${header.revision}`);
    expect(put).toThrow('database space exceeded');
    const [finding] = diagnose({ ...HEALTHY, replicas: [replicaOf({ store: 'full' })] });
    shell(finding?.fix ?? 'false');
    expect(shell('etcdctl alarm list')).toBe('');
    expect(shell('etcdctl put key small')).toBe('OK\n');
  });
});
