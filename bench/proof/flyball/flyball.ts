// Flyball as docs/guides/gateway-linux.md sets it up: two sidecars with `--state`, a control replica and an etcd.

import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { FLYBALL } from '../../../examples/processes/member.ts';
import { writeConfiguration } from '../configuration.ts';
import { type Deployment, type Gateway, INSTANCES, type Instance, type Site } from '../gateway.ts';
import { type Command, outputOf } from '../program.ts';

/**
 * The Flyball configurations under test. Their guarantees are documented in docs/explanation/performance.md#simulations.
 */
export const FLYBALLS: readonly Gateway[] = [
  { id: 'flyball', name: 'Flyball', promisedCalls: 1, versions, deploy: (site) => deploy(site, 'Learned') },
  {
    id: 'flyball-strict',
    name: 'Flyball, Strict',
    promisedCalls: 0,
    versions,
    deploy: (site) => deploy(site, 'Strict'),
  },
];

function versions(): string {
  const flyball = outputOf(FLYBALL, ['--version'], 'flyball is not built: run `make build`');
  const etcd = outputOf(findEtcd(), ['--version'], 'etcd does not run: set ETCD_BIN');
  return `${flyball}, etcd ${/Version: (\S+)/.exec(etcd)?.[1]}`;
}

function findEtcd(): string {
  const script = fileURLToPath(new URL('../../../scripts/etcd', import.meta.url));
  return outputOf(script, [], 'there is no etcd: `make etcd` says why');
}

async function deploy(site: Site, reserve: 'Learned' | 'Strict'): Promise<Deployment> {
  const policies = writeConfiguration('flyball/policy.yaml', join(site.folder, 'policy.yaml'), {
    BUDGET_TOKENS: site.budgetTokens,
    RESERVE: reserve,
  });
  const etcd = etcdCommand(await findFreePort());
  const address = `127.0.0.1:${await findFreePort()}`;
  const port = await findFreePort();
  const control: Command = {
    name: 'control',
    program: FLYBALL,
    words: [
      ...['control', '--policies', policies, '--actor', 'proof', '--etcd', `http://127.0.0.1:${etcd.port}`],
      ...['--listen', address, '--health', `127.0.0.1:${port}`],
    ],
    port,
    readyPath: '/readyz',
  };
  const instances = await Promise.all(INSTANCES.map((name) => sidecar(name, address, site)));
  return { shared: [etcd, control], instances };
}

/** Returns the etcd command. Like the other gateways' Redis, this etcd does not sync writes to disk. */
function etcdCommand(port: number): Command {
  const url = `http://127.0.0.1:${port}`;
  const words = [
    ...['--data-dir', 'etcd', '--unsafe-no-fsync', '--listen-peer-urls', 'http://127.0.0.1:0'],
    ...['--listen-client-urls', url, '--advertise-client-urls', url],
  ];
  return { name: 'etcd', program: findEtcd(), words, port, readyPath: '/health' };
}

async function sidecar(name: string, control: string, { providerUrl }: Site): Promise<Instance> {
  const [port, healthPort] = [await findFreePort(), await findFreePort()];
  return {
    name,
    program: FLYBALL,
    words: [
      ...['serve', '--pod', name, '--state', `state-${name}`, '--control', `http://${control}`],
      ...['--upstream', `openai=${providerUrl}/v1`, '--port', `${port}`, '--health-port', `${healthPort}`],
    ],
    port: healthPort,
    readyPath: '/readyz',
    baseUrl: (budget) => `http://127.0.0.1:${port}/@${budget}/openai/v1`,
  };
}
