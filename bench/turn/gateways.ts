// The peers that also read bodies and count tokens.

import { networkInterfaces } from 'node:os';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { agentRouter } from '../peers/agent-router.ts';
import { isInstalled, startConfigured } from '../peers/configured-proxy.ts';
import { liteLlm } from '../peers/litellm.ts';
import { withoutProxies } from '../peers/peer.ts';
import { readSum, type TurnProxy } from './turn-proxy.ts';

const GATEWAYS = {
  'agent-router': { proxy: agentRouter(), start: startAgentRouter },
  litellm: { proxy: liteLlm(true), start: (origin: string) => startLiteLlm(origin, true) },
  /** LiteLLM's lowest-overhead configuration. Without metrics, its token counts cannot be verified. */
  'litellm-no-metrics': { proxy: liteLlm(false), start: (origin: string) => startLiteLlm(origin, false) },
};

export type GatewayName = keyof typeof GATEWAYS;

export const GATEWAY_NAMES = Object.keys(GATEWAYS) as readonly GatewayName[];

/** The gateways among `names` that can run here. Prints their versions, or why they are omitted. */
export function installedGateways(names: readonly GatewayName[]): readonly GatewayName[] {
  if (Object.keys(networkInterfaces()).join() === 'lo')
    return names.filter((name) => isInstalled(name, GATEWAYS[name].proxy));
  for (const name of names)
    console.log(`${name} is left out: it needs a network namespace with loopback alone`);
  return [];
}

/** Resolves when the gateway listens. */
export async function startGateway(name: GatewayName, origin: string): Promise<TurnProxy> {
  return { name, ...(await GATEWAYS[name].start(origin)) };
}

async function startAgentRouter(origin: string): Promise<Omit<TurnProxy, 'name'>> {
  const adminPort = await findFreePort();
  const started = await startConfigured(agentRouter(adminPort), origin, withoutProxies(process.env));
  return {
    process: started,
    baseOf: ({ provider }) => started.firstLine + (provider === 'anthropic' ? '/anthropic' : ''),
    countedTokens: () =>
      readSum(
        `http://127.0.0.1:${adminPort}/metrics`,
        /^gen_ai_client_token_usage\w*_sum\{.*"output".* (\S+)$/gm,
      ),
  };
}

async function startLiteLlm(origin: string, hasMetrics: boolean): Promise<Omit<TurnProxy, 'name'>> {
  const started = await startConfigured(liteLlm(hasMetrics), origin, withoutProxies(process.env));
  const countedTokens = () =>
    readSum(`${started.firstLine}/metrics/`, /^litellm_output_tokens_metric_total\{.* (\S+)$/gm);
  return { process: started, baseOf: () => started.firstLine, ...(hasMetrics && { countedTokens }) };
}
