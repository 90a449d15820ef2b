// Two replicas with the guide's certificate and the provider's keys, behind a real load balancer.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { Agent, fetch } from 'undici';
import { scriptOf } from '../../../../e2e/manual.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import type { ProviderOptions } from '../../../../examples/provider/provider.ts';
import { createFolder } from '../../../folder.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { until } from '../../../sidecar/until.ts';
import { startReplicas } from '../replicas.ts';
import { type BalancerName, HOST, startBalancerProgram } from './programs.ts';

/** The API key that the gateway holds. */
export const PROVIDER_KEY = 'dummy-key-of-the-provider';

const POLICY = policyOf(['{name: member, per: [user], unit: USD, budget: {limit: "20.00", period: Total}}']);

/** The replicas, and the `origin` of their balancer with a `dispatcher` that trusts it. */
export type BalancedGateway = Awaited<ReturnType<typeof startBalancedGateway>>;

/** Starts the replicas, with a certificate for `host`. `etc` stands for /etc/flyball. */
export async function startGuideReplicas(host: string, options: ProviderOptions = {}) {
  const etc = createFolder({ 'provider.key': PROVIDER_KEY });
  const places = { '/etc/flyball': etc.path, [HOST]: host, 'chgrp flyball': 'ls' };
  const script = scriptOf('docs/guides/gateway-linux.md#make-the-certificate', places);
  execFileSync('sh', ['-ec', script], { cwd: etc.path, stdio: 'pipe' });
  const words = ['--tls-cert', etc.pathOf('tls.crt'), '--tls-key', etc.pathOf('tls.key'), '--grace', '130s'];
  const keys = ['openai', 'anthropic'].map((name) => `${name}=${etc.pathOf('provider.key')}`).join();
  const gateway = await startReplicas(POLICY, words, options, { FLYBALL_PROVIDER_KEYS: keys });
  return {
    ...gateway,
    etc,
    caFile: etc.pathOf('team.crt'),
    tokenOf: async (user: string) => readFileSync(await gateway.tokenFile(user), 'utf8'),
    close: () => gateway.close().finally(etc.remove),
  };
}

/** Resolves once the balancer at `origin` passes requests. */
export async function startBalancedGateway(name: BalancerName, options: ProviderOptions = {}) {
  const host = 'localhost';
  const gateway = await startGuideReplicas(host, options);
  const port = await findFreePort();
  const replicaPorts = gateway.replicas.map(({ url }) => url.port);
  const balancer = startBalancerProgram(name, { folder: gateway.etc, host, port, replicaPorts });
  const origin = `https://${host}:${port}`;
  const dispatcher = new Agent({ connect: { ca: readFileSync(gateway.caFile) } });
  const close = () => Promise.all([dispatcher.destroy(), balancer.stop()]).then(gateway.close);
  await until(
    () => fetch(origin, { dispatcher }).then((response) => response.text(), balancer.log),
    (text) => text === 'ok\n',
  ).catch((error: unknown) => close().then(() => Promise.reject(error)));
  return { ...gateway, origin, dispatcher, log: balancer.log, close };
}
