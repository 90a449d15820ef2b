// Reroutes calls from SDKs that read another provider's base URL variable, which the sidecar has set. Their calls
// arrive at that provider's address, but their prompts and keys are meant for a different host.
// - `AzureOpenAI` in the JavaScript SDK prefers OPENAI_BASE_URL to AZURE_OPENAI_ENDPOINT.
// - Google's Python SDK reads GOOGLE_GEMINI_BASE_URL if Vertex AI is selected only by an environment variable.

import { GOOGLE_ENDING, providerOf } from '../../lib/agent-env/base-urls.ts';
import type { Provider } from '../protocol/providers.ts';
import type { RequestTarget, UpstreamTarget } from './target.ts';
import type { Upstream } from './upstream.ts';

/** Identifies a call from `AzureOpenAI`, which always sends this query parameter. Only Azure uses it. */
const API_VERSION = /[?&]api-version=/;

/** Identifies a Vertex AI path. The Gemini API has neither projects nor publishers. */
const VERTEX_PATH = /^\/v1\w*\/(?:projects|publishers)\//;

const AMBIGUOUS =
  'This call is for Azure, but the pod has several Azure upstreams: set baseURL on the AzureOpenAI client.';

type KnownUpstreams = {
  readonly providers: readonly Provider[];
  readonly upstreams: ReadonlyMap<string, Upstream>;
};

/** Returns the intended target of a misdirected call, or any other target unchanged. */
export function withDetour(target: RequestTarget, known: KnownUpstreams): RequestTarget {
  if (target.kind !== 'upstream') return target;
  if (target.upstream === 'gemini' && target.path.startsWith(`${GOOGLE_ENDING}/`))
    return toGoogle(target, known);
  return target.upstream === 'openai' && API_VERSION.test(target.pathAndQuery)
    ? toAzure(target, known)
    : target;
}

function toGoogle(target: UpstreamTarget, { providers }: KnownUpstreams): RequestTarget {
  const path = target.path.slice(GOOGLE_ENDING.length);
  const plain = { ...target, path, pathAndQuery: target.pathAndQuery.slice(GOOGLE_ENDING.length) };
  if (!VERTEX_PATH.test(path) || providerOf(providers, 'vertex') === undefined) return plain;
  return { ...plain, upstream: 'vertex', address: 'vertex', below: 'root' };
}

/**
 * Reroutes a call to Azure. If the user configured a custom OpenAI address, the call is left alone, because it would
 * have gone to that address anyway.
 */
function toAzure(target: UpstreamTarget, { providers, upstreams }: KnownUpstreams): RequestTarget {
  const usual = providerOf(providers, 'openai')?.url?.origin;
  if (target.below !== 'base' || upstreams.get(target.address)?.origin !== usual) return target;
  const all = [...upstreams.values()].filter(({ name }) => providerOf(providers, name)?.name === 'azure');
  const [azure] = all;
  if (azure === undefined) return target;
  if (all.some(({ origin, paths }) => origin !== azure.origin || paths.root !== azure.paths.root))
    return { kind: 'invalid', problem: AMBIGUOUS };
  const pathAndQuery = `/openai${target.pathAndQuery}`;
  const path = pathAndQuery.slice(0, pathAndQuery.indexOf('?'));
  return { ...target, upstream: 'azure', address: azure.name, path, below: 'root', pathAndQuery };
}
