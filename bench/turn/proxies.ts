// The proxies of the benchmark `turn`, in front of its provider.

import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ConfiguredProxy, startConfigured } from '../peers/configured-proxy.ts';
import { FLYBALL } from '../peers/flyball.ts';
import { type PeerName, startPeer, withoutProxies } from '../peers/peer.ts';
import { LOAD_CORE, type PinnedProcess, pinLoad, startPinned } from '../pinned-process.ts';
import { newPort } from '../proof/ports.ts';
import { OUTPUT_TOKENS, type TurnApi } from './workload.ts';

const LIMITS = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
    - {name: day, unit: USD, budget: {limit: "900000", period: Day}}
    - {name: tokens, per: [session], unit: TotalTokens, rates: [{limit: 900M, window: 1m}]}
`;

/** The policy of each sidecar, by its name. No turn reaches a limit or breaks a rule. */
export const SIDECARS = {
  flyball: LIMITS,
  'flyball+rules': `${LIMITS}  restrictedActions: [DeleteFiles, ForcePush]\n  anomaly: {action: Alert}\n`,
};

export type TurnProxy = {
  readonly name: string;
  readonly process: PinnedProcess;
  /** The URL that takes the place of the provider's. */
  baseOf(api: TurnApi): string;
  /** Rejects unless a sidecar has counted exactly these turns, and their output tokens. */
  checkCounted?(turns: number): Promise<void>;
};

/** Starts the provider, these peers and sidecars, runs `work`, and ends them all. */
export async function withProxies<Result>(
  peers: readonly PeerName[],
  sidecars: readonly (readonly [name: string, policy: string])[],
  work: (proxies: readonly TurnProxy[]) => Promise<Result>,
): Promise<Result> {
  pinLoad();
  const program = fileURLToPath(new URL('./provider.ts', import.meta.url));
  const provider = await startPinned(LOAD_CORE, [process.execPath, program]);
  const origin = provider.firstLine;
  const proxies: TurnProxy[] = [];
  try {
    for (const name of peers) {
      const { url, process } = await startPeer(name, { origin });
      if (process !== undefined) proxies.push({ name, process, baseOf: () => url.origin });
    }
    for (const [name, policy] of sidecars) proxies.push(await startSidecar(name, policy, origin));
    return await work(proxies);
  } finally {
    await Promise.all([provider.stop(), ...proxies.map((proxy) => proxy.process.stop())]);
  }
}

/** `flyball serve`, which saves its budgets ahead of their use, as the sidecar of a pod does. */
async function startSidecar(name: string, policy: string, origin: string): Promise<TurnProxy> {
  const healthPort = await newPort();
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
  const sidecar = await startConfigured(serve, { origin }, env);
  return {
    name,
    process: sidecar,
    baseOf: (api) => `${sidecar.firstLine}/${api.provider}`,
    checkCounted: async (turns) => {
      const metrics = await (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text();
      const calls = sum(metrics, /^flyball_calls_total\{.*kind="LLM".*outcome="ok".* (\d+)$/gm);
      const tokens = sum(metrics, /^flyball_tokens_total\{.*direction="output".* (\d+)$/gm);
      if (calls !== turns || tokens !== turns * OUTPUT_TOKENS)
        throw new Error(`${name} counted ${calls} calls and ${tokens} output tokens for ${turns} turns`);
    },
  };
}

function sum(metrics: string, series: RegExp): number {
  return [...metrics.matchAll(series)].reduce((total, [, value]) => total + Number(value), 0);
}
