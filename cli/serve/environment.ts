// The environment of a governed command. Its base URLs point at the sidecar, and their earlier values become the
// upstreams.

import { parseUpstreamUrl } from '../../runtime/name-parsers.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { addressOf, baseUrls, withLoopback } from '../../wire/base-urls.ts';
import { knownEnvironments } from '../../wire/container-variables.ts';
import { withoutNoticeSecrets } from '../../wire/notices/notice-settings.ts';

const BASE_URL_VARIABLES = PROVIDERS.flatMap(({ baseUrlVariables }) => baseUrlVariables);

export type OwnUpstreams =
  | { readonly kind: 'found'; readonly urls: ReadonlyMap<string, URL> }
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

/**
 * The base URLs that the environment already sets, by provider. They stay the upstreams, so that prompts and keys go to
 * the same hosts as before.
 */
export function ownUpstreams(env: NodeJS.ProcessEnv): OwnUpstreams {
  const urls = new Map<string, URL>();
  const problems: string[] = [];
  for (const { name, baseUrlVariables, version, isVersionInBaseUrl } of PROVIDERS) {
    const found = baseUrlOf(env, baseUrlVariables);
    if (found.kind === 'invalid') problems.push(found.problem);
    else if (found.kind === 'valid')
      urls.set(name, isVersionInBaseUrl ? found.url : withoutVersion(found.url, version));
  }
  return problems.length > 0 ? { kind: 'invalid', problems } : { kind: 'found', urls };
}

type BaseUrl =
  | { readonly kind: 'valid'; readonly url: URL }
  | { readonly kind: 'invalid'; readonly problem: string }
  | { readonly kind: 'unset' };

function baseUrlOf(env: NodeJS.ProcessEnv, names: readonly string[]): BaseUrl {
  const set = names.filter((name) => (env[name] ?? '') !== '');
  const [name] = set;
  if (name === undefined) return { kind: 'unset' };
  if (new Set(set.map((each) => trimmed(env[each] ?? ''))).size > 1) {
    return { kind: 'invalid', problem: `${set.join(' and ')} name different addresses; unset one of them` };
  }
  const parsed = parseUpstreamUrl(env[name] ?? '');
  return parsed.kind === 'valid' ? parsed : { kind: 'invalid', problem: `${name} ${parsed.problem}` };
}

/**
 * The upstreams that the environment of this process sets. `containers` is the number of containers in the pod whose
 * environments were passed to it. Each of them has its own address for each provider (`openai.1`).
 */
export function allUpstreams(env: NodeJS.ProcessEnv, containers: number): OwnUpstreams {
  const urls = new Map<string, URL>();
  const problems: string[] = [];
  for (const [container, known] of knownEnvironments(env, containers, BASE_URL_VARIABLES).entries()) {
    const own = ownUpstreams(known);
    if (own.kind === 'invalid') {
      problems.push(...own.problems);
      continue;
    }
    for (const { name, url } of PROVIDERS)
      urls.set(container === 0 ? name : addressOf(name, container), own.urls.get(name) ?? url);
  }
  return problems.length > 0 ? { kind: 'invalid', problems } : { kind: 'found', urls };
}

/**
 * The environment for the command. It has base URLs below `base`, has loopback in NO_PROXY, and lacks the secrets for
 * notices.
 */
export function governedEnvironment(env: NodeJS.ProcessEnv, base: string): NodeJS.ProcessEnv {
  return {
    ...withoutNoticeSecrets(env),
    ...baseUrls(PROVIDERS, base),
    NO_PROXY: withLoopback(env.NO_PROXY ?? env.no_proxy),
    no_proxy: withLoopback(env.no_proxy ?? env.NO_PROXY),
  };
}

/** The variable with the gRPC address of the sidecar; empty if it serves no gRPC. */
export function grpcEnvironment(target: string | undefined): NodeJS.ProcessEnv {
  return target === undefined ? {} : { FLYBALL_GRPC: target };
}

/** SDKs append the version; some users write it into the base URL themselves. */
function withoutVersion(url: URL, version: string): URL {
  const href = trimmed(url.href);
  return new URL(href.endsWith(version) ? href.slice(0, href.length - version.length) : href);
}

function trimmed(text: string): string {
  return text.replace(/\/+$/, '');
}
