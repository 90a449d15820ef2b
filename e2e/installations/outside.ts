// Follows docs/kubernetes/outside.md. The operator and its etcd run as local processes.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFailed } from 'vitest';
import { IMAGE } from '../../scripts/release/version.ts';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import type { Installation } from '../installation.ts';
import { scriptOf } from '../manual.ts';

const ETCD_URL = 'http://127.0.0.1:15579';
const NODE_ADDRESS = 'jsonpath={.items[0].status.addresses[?(@.type=="InternalIP")].address}';

const pids: number[] = [];
let folder: string;
let flyball: Installation;

/** Starts a background command in kubectl's environment. Its output goes to the file `name`. */
async function start(name: string, command: string): Promise<void> {
  const script = `sh -c "exec $0" > ${join(folder, name)} 2>&1 < /dev/null & echo $!`;
  pids.push(Number(await flyball.cluster.run('sh', ['-c', script, command])));
}

const logOf = (name: string): string => readFileSync(join(folder, name), 'utf8');

/** The address of this machine, as the node sees it. */
async function findAddress(): Promise<string> {
  const [node] = (await flyball.kubectl('get', 'nodes', '-o', NODE_ADDRESS)).split(' ');
  return /src (\S+)/.exec(await flyball.cluster.run('sh', ['-c', `ip route get ${node}`]))?.[1] ?? '';
}

/** Requires a cluster without Flyball. */
export function describeOutsideOperator(installation: () => Installation): void {
  beforeAll(() => {
    flyball = installation();
    folder = mkdtempSync(join(tmpdir(), 'flyball-outside-'));
  });

  afterAll(() => {
    for (const pid of pids) if (existsSync(`/proc/${pid}`)) process.kill(pid, 'SIGKILL');
    rmSync(folder, { recursive: true });
  });

  it('an operator outside the cluster injects sidecars, and they enforce its policies', async () => {
    const ADDRESS = await findAddress();
    await flyball.follow('docs/kubernetes/outside.md#prepare-the-cluster', { ADDRESS });
    await flyball.follow('docs/kubernetes/outside.md#give-the-operator-a-kubeconfig', { FOLDER: folder });
    const etcd = execFileSync(new URL('../../scripts/etcd', import.meta.url).pathname, {
      encoding: 'utf8',
    }).trim();
    const urls = `--listen-client-urls ${ETCD_URL} --advertise-client-urls ${ETCD_URL} --listen-peer-urls http://127.0.0.1:15578`;
    await start('etcd.log', `${etcd} --data-dir ${join(folder, 'etcd')} --unsafe-no-fsync ${urls}`);
    const image = { 'REGISTRY/flyball:VERSION': IMAGE };
    const placeholders = { ...image, FOLDER: folder, ETCD_URL, ADDRESS };
    await start('operator.log', scriptOf('docs/kubernetes/outside.md#run-the-operator', placeholders));
    onTestFailed(() => void process.stderr.write(logOf('operator.log')));
    await expect.poll(() => logOf('operator.log'), { timeout: 120_000 }).toContain('listening for sidecars');

    await flyball.startAgents();
    await flyball.apply('policy.yaml');
    await flyball.waitFor('Enforced=True');
    const agents = new AgentsUnderLimit(flyball);
    expect((await agents.during(() => agents.recover(60_000))).over).toBe(0);
  }, 600_000);
}
