// Builds the environment for a governed command. The base URLs are pointed at the sidecar, and their original values
// become the sidecar's upstreams.

import { findHost } from '../../core/providers/hosts.ts';
import {
  type AwsDoubt,
  addressOf,
  baseUrls,
  findAwsDoubt,
  isOverriddenUnnamed,
  isUsed,
  loopbackVariables,
  type NamedUpstreams,
  type ProviderAddress,
  providerOf,
  providersBeside,
  rootOf,
  usualAddresses,
  usualUrl,
} from '../../lib/agent-env/base-urls.ts';
import { knownEnvironments } from '../../lib/agent-env/container-variables.ts';
import { proxyVariables, withDirectHosts } from '../../lib/agent-env/forward-proxy.ts';
import { CALL_PORT } from '../../lib/agent-env/ports.ts';
import { showUpstreamUrl } from '../../lib/agent-env/upstream-url.ts';
import { parseUpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { isGenericPath } from '../../lib/runtime/url-secrets.ts';
import { BUILT_IN_PROVIDERS, PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';

const URL_VARIABLES = BUILT_IN_PROVIDERS.flatMap(({ baseUrlVariables, derivedUrl }) => [
  ...baseUrlVariables,
  ...(derivedUrl?.variables ?? []),
]);

const BEDROCK_KEY = 'AWS_BEARER_TOKEN_BEDROCK';

export type OwnUpstreams =
  | { readonly kind: 'found'; readonly urls: ReadonlyMap<string, URL> }
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

/**
 * Returns the URL that each provider's SDKs would use in this environment. These become the upstreams, so that prompts
 * and keys go to the same hosts as before. An optional provider is omitted if its URL is uncertain.
 */
export function ownUpstreams(env: NodeJS.ProcessEnv): OwnUpstreams {
  const urls = new Map<string, URL>();
  const problems: string[] = [];
  for (const provider of BUILT_IN_PROVIDERS) {
    const found = urlOf(provider, env);
    if (found.kind === 'valid') urls.set(provider.name, found.url);
    else if (found.kind === 'invalid' && provider.usedIfSet === undefined) problems.push(found.problem);
  }
  return problems.length > 0 ? { kind: 'invalid', problems } : { kind: 'found', urls };
}

/**
 * Returns the providers whose base URLs are overridden: the standard providers, plus any others that the command uses.
 */
export function overriddenProviders(env: NodeJS.ProcessEnv, named?: NamedUpstreams): ProviderAddress[] {
  return providersBeside(PROVIDERS, named).filter(
    (provider) =>
      provider.usedIfSet === undefined ||
      named?.has(provider.name) ||
      (isOverriddenUnnamed(provider, env) && urlOf(provider, env).kind === 'valid'),
  );
}

/**
 * Like `overriddenProviders`, but for a command that joins a sidecar. AWS keys are ignored, because the joined sidecar
 * may not have them.
 */
export function joinedProviders(env: NodeJS.ProcessEnv): ProviderAddress[] {
  return overriddenProviders(withoutAwsKeys(env));
}

/** How the sidecar intercepts calls that ignore the base URLs. */
type InterceptionMode = 'joined' | 'off' | 'hooks' | 'all';

/** One warning line for each provider that the command uses, but whose calls will not be governed. */
export function describeUnclearProviders(
  env: NodeJS.ProcessEnv,
  named?: NamedUpstreams,
  reach: InterceptionMode = 'off',
): string {
  const unnamed = providersBeside(BUILT_IN_PROVIDERS, named).filter(({ name }) => !named?.has(name));
  const hasAwsEndpoint = BUILT_IN_PROVIDERS.some(
    ({ name, keyVariable, baseUrlVariables }) =>
      keyVariable === BEDROCK_KEY && (named?.has(name) || baseUrlVariables.some((each) => env[each])),
  );
  // All Bedrock endpoints accept the same API key, so the key does not imply that an additional endpoint is used.
  const shown = unnamed.filter(
    (provider) => !(provider.isSigned && hasAwsEndpoint) || isUsed(provider, { ...env, [BEDROCK_KEY]: '' }),
  );
  const lines = shown.flatMap((provider) => {
    const problem = findProblem(provider, reach === 'joined' ? withoutAwsKeys(env) : env, reach);
    return problem === undefined ? [] : `flyball: warning: ${problem}\n`;
  });
  return lines.join('') + describePlainUpstreams(named);
}

/** Returns a warning line for each upstream that is named after a provider but does not use that provider's API. */
export function describePlainUpstreams(named: NamedUpstreams | undefined): string {
  const plain = PROVIDERS.filter(({ name, usedIfSet, catalog }) => {
    const url = named?.get(name);
    if (!usedIfSet || url === undefined || url.api) return false;
    // Require the host to be known too. The catalog has generic names such as `echo`, so a matching name alone
    // may be a coincidence.
    return catalog === undefined || findHost(url.hostname) !== undefined;
  });
  const hints = plain.map(
    ({ name }) =>
      `flyball: warning: the upstream ${name} is configured as a tool server: to count its tokens, use ${name}=${name}+URL\n`,
  );
  return hints.join('');
}

function withoutAwsKeys(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { ...env, AWS_SECRET_ACCESS_KEY: undefined };
}

/** Additional steps that the user needs besides `--upstream`. */
const AWS_FIXES: Readonly<Record<AwsDoubt, string>> = {
  endpoint: '',
  credentials: '; with a role or SSO, add --aws-signing any',
  certificates: ', and pass the AWS_CA_BUNDLE file to --upstream-ca',
};

function findProblem(
  provider: ProviderAddress,
  env: NodeJS.ProcessEnv,
  reach: InterceptionMode,
): string | undefined {
  const { name, isSigned } = provider;
  const found = urlOf(provider, env);
  const url = found.kind === 'valid' ? showUpstreamUrl(found.url.href, 'model') : likelyUrl(provider, env);
  const ungoverned = `calls to ${name} are not governed`;
  if (found.kind === 'invalid') return `${ungoverned}: ${found.problem}; or ${flagFix(name, url)}`;
  if (!isSigned || !isUsed(provider, env) || (isCaptured(reach) && !env.AWS_ENDPOINT_URL)) return undefined;
  const doubt = findAwsDoubt(provider, env);
  const isClaudeLeft = name === 'bedrock' && env.CLAUDE_CODE_USE_BEDROCK && !env.ANTHROPIC_BEDROCK_BASE_URL;
  if (doubt === undefined)
    return isClaudeLeft
      ? `calls from Claude Code to ${name} are not governed: also set ANTHROPIC_BEDROCK_BASE_URL`
      : undefined;
  return `${ungoverned}: ${reach === 'joined' ? joinedFix(provider, url) : flagFix(name, url) + AWS_FIXES[doubt]}`;
}

function isCaptured(reach: InterceptionMode): boolean {
  return reach === 'hooks' || reach === 'all';
}

function flagFix(name: string, url: string): string {
  return `specify the endpoint with --upstream ${name}=${name}+${url}`;
}

function joinedFix({ name, baseUrlVariables }: ProviderAddress, url: string): string {
  return `start flyball serve with --upstream ${name}=${name}+${url}, and set ${baseUrlVariables.join(' or ')} in the command: see docs/reference/providers.md#amazon-bedrock`;
}

/**
 * Returns a hint that explains how to govern the command's Bedrock calls. Returns undefined if the command's variables
 * or flags already mention Bedrock.
 */
export function findBedrockFix(
  env: NodeJS.ProcessEnv,
  named: NamedUpstreams | undefined,
  isJoined: boolean,
): string | undefined {
  const signed = BUILT_IN_PROVIDERS.filter(({ keyVariable }) => keyVariable === BEDROCK_KEY);
  const [runtime] = signed;
  const isNamed = [...(named ?? [])].some(([name, { api }]) =>
    signed.some((each) => each.name === (api ?? name)),
  );
  if (runtime === undefined || isNamed || signed.some((each) => isUsed(each, env))) return undefined;
  const url = likelyUrl(runtime, env);
  return isJoined ? joinedFix(runtime, url) : flagFix(runtime.name, url) + AWS_FIXES.credentials;
}

/** Guesses the provider's URL. Use it only in hints, because the agent's code may choose another region. */
function likelyUrl({ name }: ProviderAddress, env: NodeJS.ProcessEnv): string {
  if (name !== 'bedrock') return 'URL';
  // AWS SDKs prefer this endpoint to the regional one.
  if (env.AWS_ENDPOINT_URL) {
    const parsed = parseUpstreamUrl(env.AWS_ENDPOINT_URL);
    return parsed.kind === 'valid' ? showUpstreamUrl(parsed.url.href, 'model') : 'URL';
  }
  const region = env.AWS_REGION || env.AWS_DEFAULT_REGION || '';
  const isPublic = /^(?!cn-)[a-z]{2}(?:-gov)?-[a-z]+-\d$/.test(region);
  return isPublic ? `https://bedrock-runtime.${region}.amazonaws.com` : 'URL';
}

/** Parses the value of a base URL variable into an upstream URL. Returns undefined if it is invalid. */
export function parseBaseUrl(provider: ProviderAddress, value: string): URL | undefined {
  // Treat a value that contains `$` as invalid, because programs that read env files expand variable references in
  // different ways.
  const found = value.includes('$')
    ? undefined
    : urlOf(provider, { [provider.baseUrlVariables[0] ?? '']: value });
  return found?.kind === 'valid' ? found.url : undefined;
}

function urlOf(provider: ProviderAddress, env: NodeJS.ProcessEnv): BaseUrl {
  const found = baseUrlOf(provider, env);
  if (found.kind === 'valid' && !provider.isVersionInBaseUrl && provider.looseUrls === undefined)
    return { kind: 'valid', url: withoutVersion(found.url, provider.version) };
  const url = found.kind === 'unset' ? usualUrl(provider, env) : undefined;
  return url === undefined ? found : { kind: 'valid', url };
}

type BaseUrl =
  | { readonly kind: 'valid'; readonly url: URL }
  | { readonly kind: 'invalid'; readonly problem: string }
  | { readonly kind: 'unset' };

function baseUrlOf(provider: ProviderAddress, env: NodeJS.ProcessEnv): BaseUrl {
  const { baseUrlVariables, looseUrls, version } = provider;
  const set = baseUrlVariables.filter((name) => (env[name] ?? '') !== '');
  const name = set.find((each) => trimmed(env[each] ?? '').endsWith(version)) ?? set[0];
  if (name === undefined) return { kind: 'unset' };
  const complete = looseUrls?.complete ?? ((value: string) => value);
  const listening = set.find((each) => complete(env[each] ?? '') === undefined);
  if (listening !== undefined)
    return {
      kind: 'invalid',
      problem: `${listening} is a listen address; set it to the server's URL`,
    };
  if (new Set(set.map((each) => rootOf(provider, env[each] ?? ''))).size > 1) {
    return {
      kind: 'invalid',
      problem: `${set.join(' and ')} specify different addresses; unset one of them`,
    };
  }
  const parsed = parseUpstreamUrl(complete(env[name] ?? '') ?? '');
  return parsed.kind === 'valid' ? parsed : { kind: 'invalid', problem: `${name} ${parsed.problem}` };
}

/**
 * Returns the upstreams that are configured in this process's environment. In a pod, that environment includes
 * variables from the agent containers, and `containers` is their number. Each container gets its own address for each
 * provider, such as `openai.1`.
 */
export function allUpstreams(env: NodeJS.ProcessEnv, containers: number): OwnUpstreams {
  const urls = new Map<string, URL>();
  const problems: string[] = [];
  for (const [container, known] of knownEnvironments(env, containers, URL_VARIABLES).entries()) {
    const own = ownUpstreams(known);
    if (own.kind === 'invalid') {
      problems.push(...own.problems);
      continue;
    }
    const found = [...own.urls].filter(([name, url]) => container === 0 || !isRoutedByHand(name, url));
    for (const [name, url] of found) urls.set(container === 0 ? name : addressOf(name, container), url);
  }
  return problems.length > 0 ? { kind: 'invalid', problems } : { kind: 'found', urls };
}

/** Whether a container's `envFrom` already points an optional provider at the sidecar, which is no upstream. */
function isRoutedByHand(name: string, url: URL): boolean {
  return providerOf(BUILT_IN_PROVIDERS, name)?.usedIfSet !== undefined && isSidecarAt(url, CALL_PORT);
}

/** Builds the command's environment. Points the base URLs at `base`, and adds loopback addresses to NO_PROXY. */
export function governedEnvironment(
  env: NodeJS.ProcessEnv,
  base: string,
  providers: readonly ProviderAddress[],
  named?: NamedUpstreams,
): NodeJS.ProcessEnv {
  return {
    ...env,
    ...baseUrls(providers, base, usualAddresses(providers), { env, named }),
    ...loopbackVariables(env),
  };
}

/**
 * Returns `upstreams` in the form of `--upstream`, for a nested run to inherit. One whose URL can be a credential gets its
 * address at the sidecar `base` instead.
 */
export function toInheritedUpstreams(upstreams: NamedUpstreams, base: string): string {
  const entries = [...upstreams].map(([name, { api, href, pathname }]) => {
    const url = isGenericPath(pathname) ? href : `${base}/upstream/${name}`;
    return `${name}=${api === undefined ? '' : `${api}+`}${url}`;
  });
  return entries.join(',');
}

/**
 * Extends the result of `governedEnvironment` so that calls to all other hosts go through the forward proxy at this
 * URL.
 */
export function withForwardProxy(env: NodeJS.ProcessEnv, proxy: string | undefined): NodeJS.ProcessEnv {
  if (proxy === undefined) return env;
  const direct = {
    NO_PROXY: withDirectHosts(env.NO_PROXY ?? ''),
    no_proxy: withDirectHosts(env.no_proxy ?? ''),
  };
  return { ...env, ...proxyVariables(proxy), ...direct };
}

/**
 * Returns the environment variable for the sidecar's gRPC address. The result is empty if the sidecar does not serve
 * gRPC.
 */
export function grpcEnvironment(target: string | undefined): NodeJS.ProcessEnv {
  return target === undefined ? {} : { FLYBALL_GRPC: target };
}

/**
 * Removes a trailing API version from a URL. SDKs append the version, but some users also include it in the base URL.
 */
function withoutVersion(url: URL, version: string): URL {
  const href = trimmed(url.href);
  return new URL(
    trimmed(url.pathname).endsWith(version) ? href.slice(0, href.length - version.length) : href,
  );
}

function trimmed(text: string): string {
  return text.replace(/\/+$/, '');
}
