// The examples that publish a gateway work with a real controller, which verifies the gateway's certificate.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, it } from 'vitest';

const NAMESPACE = join(import.meta.dirname, '../../../capture/namespace.ts');
const TRIAL = join(import.meta.dirname, 'main.ts');

const run = promisify(execFile);

let crds: string;
// Nothing can be installed from within the namespace.
beforeAll(async () => {
  for (const name of ['balancers', 'etcd', 'kube-programs']) await run(`scripts/${name}`);
  crds = (await run('scripts/gateway-api-crds')).stdout.trim();
}, 1_800_000);

it.each(['gateway-httproute.yaml', 'gateway-traefik.yaml'])(
  'Traefik passes a stream with %s',
  async (name) => {
    const { stdout } = await run(process.execPath, [NAMESPACE, process.execPath, TRIAL, name, crds]);
    expect(stdout).toContain('data: [DONE]');
  },
);
