// The proxies of the benchmark `turn`, in front of its provider.

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type PeerName, startPeer } from '../peers/peer.ts';
import { LOAD_CORE, pinLoad, startPinned } from '../pinned-process.ts';
import { type GatewayName, startGateway } from './gateways.ts';
import { startReplicas } from './replicas.ts';
import { type ServeOptions, startServe } from './serve.ts';
import type { TurnProxy } from './turn-proxy.ts';

const LIMITS = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
    - {name: day, unit: USD, budget: {limit: "900000", period: Day}}
    - {name: tokens, per: [session], unit: TotalTokens, rates: [{limit: 900M, window: 1m}]}
`;

const RUNAWAYS = '  anomaly: {action: Alert}\n';
const STARTER = readFileSync(new URL('../../examples/policies/risky-tools.yaml', import.meta.url), 'utf8');

/** The policy of each sidecar, by its name. No turn reaches a limit or breaks a rule. */
export const SIDECARS = {
  flyball: LIMITS,
  'flyball+rules': `${LIMITS}  restrictedActions: [DeleteFiles, ForcePush]\n${RUNAWAYS}`,
  'flyball+starter': `${LIMITS}${RUNAWAYS}---\n${STARTER}`,
};

type Subjects = {
  readonly peers: readonly PeerName[];
  readonly gateways: readonly GatewayName[];
  readonly sidecars: readonly (readonly [name: string, policy: string])[];
  readonly hasReplicas?: boolean;
  /** Returns further environment variables for a sidecar. */
  envOf?(name: string): NodeJS.ProcessEnv | undefined;
};

/** Starts the provider and these proxies, runs `work`, and then stops them all. */
export async function withProxies<Result>(
  { peers, gateways, sidecars, hasReplicas, envOf }: Subjects,
  work: (proxies: readonly TurnProxy[], providerUrl: string) => Promise<Result>,
): Promise<Result> {
  pinLoad();
  const program = fileURLToPath(new URL('./provider.ts', import.meta.url));
  const provider = await startPinned(LOAD_CORE, [process.execPath, program]);
  const origin = provider.firstLine;
  const proxies: TurnProxy[] = [];
  let closeReplicas: (() => Promise<void>) | undefined;
  try {
    for (const name of peers) {
      const { url, process } = await startPeer(name, origin);
      if (process !== undefined) proxies.push({ name, process, baseOf: () => url.origin });
    }
    for (const name of gateways) proxies.push(await startGateway(name, origin));
    for (const [name, policy] of sidecars)
      proxies.push(await startSidecar(name, origin, { policy, env: envOf?.(name) ?? {} }));
    if (hasReplicas) {
      const replicas = await startReplicas(SIDECARS['flyball+rules'], origin);
      proxies.push(...replicas.proxies);
      closeReplicas = replicas.close;
    }
    return await work(proxies, origin);
  } finally {
    await Promise.all([provider.stop(), ...proxies.map((proxy) => proxy.process.stop())]);
    await closeReplicas?.();
  }
}

async function startSidecar(name: string, origin: string, options: ServeOptions): Promise<TurnProxy> {
  const server = await startServe(origin, options);
  return { ...server, name, baseOf: (api) => `${server.process.firstLine}/${api.provider}` };
}
