// A sidecar whose optional providers are all at the mock, and the environment that an agent gets from it.

import { onTestFinished } from 'vitest';
import {
  allUpstreams,
  governedEnvironment,
  overriddenProviders,
} from '../../../cli/local-sidecar/environment.ts';
import { upstreams as upstreamsParser } from '../../../lib/runtime/name-parsers.ts';
import { sendCall } from '../../send-call.ts';
import { DEAD_UPSTREAM, type Governed, type GovernedOptions, startGoverned } from '../governed.ts';
import { type Hosts, startHosts } from './hosts.ts';

export type World = Governed & { readonly hosts: Hosts; readonly env: NodeJS.ProcessEnv };

/** The variables of an agent that calls the mock at `url` directly. */
export function ownVariables(url: string): NodeJS.ProcessEnv {
  return {
    GOOGLE_VERTEX_BASE_URL: `${url}/vertex`,
    ANTHROPIC_VERTEX_BASE_URL: `${url}/vertex/v1`,
    AZURE_OPENAI_ENDPOINT: `${url}/azure/`,
    GROQ_BASE_URL: `${url}/groq`,
    MISTRAL_BASE_URL: `${url}/mistral/v1`,
    OPENROUTER_API_BASE: `${url}/openrouter/api/v1`,
    XAI_API_BASE: `${url}/xai/v1`,
    OLLAMA_HOST: `${url.replace('http://', '')}/ollama`,
    OLLAMA_BASE_URL: `${url}/ollama/v1`,
    VLLM_BASE_URL: `${url}/vllm/v1`,
  };
}

/**
 * `named` is the value of `--upstream`, with MOCK as a placeholder for the mock's URL. Everything is stopped when the
 * test ends.
 */
export async function startWorld(options: GovernedOptions & { readonly named?: string }): Promise<World> {
  const hosts = await startHosts();
  const own = ownVariables(hosts.url);
  const found = allUpstreams(own, 0);
  const named = upstreamsParser().parse(
    options.named?.replaceAll('MOCK', hosts.url) ?? `none=${DEAD_UPSTREAM}`,
  );
  if (found.kind === 'invalid' || named.kind === 'invalid') throw new Error('the upstreams are not valid');
  const isMock = (url: URL): boolean => url.origin === hosts.url;
  const governed = await startGoverned({
    ...options,
    settings: { grace: 0, upstreams: named.value, ...options.settings },
    parts: {
      upstreams: new Map([...found.urls].map(([name, url]) => [name, isMock(url) ? url : DEAD_UPSTREAM])),
    },
  });
  onTestFinished(() => governed.close().then(hosts.close));
  const env = governedEnvironment(own, governed.url, overriddenProviders(own, named.value), named.value);
  return { ...governed, hosts, env };
}

export function post(
  url: string,
  body: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  return sendCall(url, body, { authorization: 'Bearer test-key', ...headers });
}
