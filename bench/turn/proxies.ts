// The proxies of the benchmark `turn`, in front of its provider.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { type ConfiguredProxy, startConfigured } from '../peers/configured-proxy.ts';
import { FLYBALL } from '../peers/flyball.ts';
import { type PeerName, startPeer, withoutProxies } from '../peers/peer.ts';
import { LOAD_CORE, pinLoad, startPinned } from '../pinned-process.ts';
import { type GatewayName, startGateway } from './gateways.ts';
import { readSum, type TurnProxy } from './turn-proxy.ts';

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
};

/** Starts the provider and these proxies, runs `work`, and then stops them all. */
export async function withProxies<Result>(
  { peers, gateways, sidecars }: Subjects,
  work: (proxies: readonly TurnProxy[], providerUrl: string) => Promise<Result>,
): Promise<Result> {
  pinLoad();
  const program = fileURLToPath(new URL('./provider.ts', import.meta.url));
  const provider = await startPinned(LOAD_CORE, [process.execPath, program]);
  const origin = provider.firstLine;
  const proxies: TurnProxy[] = [];
  try {
    for (const name of peers) {
      const { url, process } = await startPeer(name, origin);
      if (process !== undefined) proxies.push({ name, process, baseOf: () => url.origin });
    }
    for (const name of gateways) proxies.push(await startGateway(name, origin));
    for (const [name, policy] of sidecars) proxies.push(await startSidecar(name, policy, origin));
    return await work(proxies, origin);
  } finally {
    await Promise.all([provider.stop(), ...proxies.map((proxy) => proxy.process.stop())]);
  }
}

/** Starts `flyball serve`, which persists budget usage before it is spent, as the sidecar of a pod does. */
async function startSidecar(name: string, policy: string, origin: string): Promise<TurnProxy> {
  const healthPort = await findFreePort();
  const serve: ConfiguredProxy = {
    programs: [FLYBALL],
    versionFlag: '--version',
    fix: '`make build` builds it',
    fileName: 'policy.yaml',
    words: (file, port) => [
      ...['serve', '--policies', file, '--port', `${port}`, '--health-port', `${healthPort}`],
      ...['--page-port', 'off', '--state', join(dirname(file), 'state')],
    ],
    configuration: () => policy,
  };
  const env = { ...withoutProxies(process.env), ANTHROPIC_BASE_URL: origin, OPENAI_BASE_URL: `${origin}/v1` };
  const sidecar = await startConfigured(serve, origin, env);
  return {
    name,
    process: sidecar,
    baseOf: (api) => `${sidecar.firstLine}/${api.provider}`,
    countedTokens: () =>
      readSum(
        `http://127.0.0.1:${healthPort}/metrics`,
        /^flyball_tokens_total\{.*direction="output".* (\d+)$/gm,
      ),
  };
}
