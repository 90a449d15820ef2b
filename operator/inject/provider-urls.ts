// Finds providers' URLs in the variables and arguments that injection does not override. They are reported instead of
// redirected, because only the program knows what it does with them.

import { findHost } from '../../core/providers/hosts.ts';
import { GOVERNED_CATALOG } from '../../core/providers/names.ts';
import { type ProviderAddress, standardProviders } from '../../lib/agent-env/base-urls.ts';
import { namedVariables } from './own-variables.ts';
import type { Container } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';

/** Matches a URL, also in a list or in JSON. */
const URLS = /https?:\/\/[^\s,;"'<>]+/gi;

/** A base path that many programs append themselves. */
const VERSION_PATH = /^\/v\d\w*$/;

/**
 * Returns a warning for each variable, and for the command line, that has a provider's URL. `handled` are the providers
 * whose base URL variables injection overrides or reports. A warning has only the host, because a URL may contain a key.
 */
export function describeProviderUrls(container: Container, handled: readonly ProviderAddress[]): string[] {
  const known = new Set(handled.flatMap(({ baseUrlVariables }) => baseUrlVariables));
  const places = [
    ...Object.entries(namedVariables(container)).filter(([name]) => !known.has(name)),
    ['its command line', [...(container.command ?? []), ...(container.args ?? [])].join(' ')],
  ];
  return places.flatMap(([place, text]) => {
    const url = String(text)
      .match(URLS)
      ?.flatMap((each) => URL.parse(each) ?? [])
      .find(isModelApi);
    if (url === undefined) return [];
    const provider = standardProviders(handled).find((each) => each.url?.origin === url.origin);
    const replace = provider ? `replace ${url.origin} with $(FLYBALL_URL)/${provider.name}, or ` : '';
    return `the container ${container.name} has the address ${url.hostname} in ${place}, and direct calls to it are not governed; ${replace}add the annotation ${POD_KEYS.capture.key}: all`;
  });
}

/** Some hosts also serve web pages and other APIs, so the path counts too. */
function isModelApi({ hostname, pathname }: URL): boolean {
  const { apis = [], site } = findHost(hostname, {}, GOVERNED_CATALOG) ?? {};
  if (site?.otherPaths?.test(pathname)) return false;
  return apis.some(({ path }) => pathname.startsWith(path) || (pathname === '/' && VERSION_PATH.test(path)));
}
