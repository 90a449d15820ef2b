// `AzureOpenAI` of the JavaScript SDK prefers OPENAI_BASE_URL, which the sidecar sets, to AZURE_OPENAI_ENDPOINT. Its
// calls arrive at the address of OpenAI, but their prompts and keys are meant for Azure.

import { providerOf } from '../../wire/base-urls.ts';
import type { Provider } from '../protocol/providers.ts';
import type { RequestTarget } from './target.ts';
import type { Upstream } from './upstream.ts';

/** Only Azure has this query parameter, and that client always sends it. */
const API_VERSION = /[?&]api-version=/;

const AMBIGUOUS = 'This call is for Azure, of which the pod has several: give AzureOpenAI a baseURL.';

type KnownUpstreams = {
  readonly providers: readonly Provider[];
  readonly upstreams: ReadonlyMap<string, Upstream>;
};

/** Sends such a call to Azure, unless the user set the address of OpenAI. Returns any other target unchanged. */
export function withAzureDetour(
  target: RequestTarget,
  { providers, upstreams }: KnownUpstreams,
): RequestTarget {
  if (target.kind !== 'upstream' || target.upstream !== 'openai' || !API_VERSION.test(target.pathAndQuery))
    return target;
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
