// Finds the URLs of providers and model servers in the variables and arguments that injection does not override. They
// are reported instead of redirected, because only the program knows what it does with them. A warning has only the
// host, because a URL may contain a key.

import { findHost } from '../../core/providers/hosts.ts';
import { GOVERNED_CATALOG } from '../../core/providers/names.ts';
import {
  type NamedUpstreams,
  type ProviderAddress,
  standardProviders,
} from '../../lib/agent-env/base-urls.ts';
import { CALL_PORT } from '../../lib/agent-env/ports.ts';
import type { CapturePlan } from './capture.ts';
import { namedVariables } from './own-variables.ts';
import type { Container } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';

/** Matches a URL, also in a list or in JSON. */
const URLS = /https?:\/\/[^\s,;"'<>]+/gi;

/** A base path that many programs append themselves. */
const VERSION_PATH = /^\/v\d\w*$/;

/** Matches the path of a model call, or of the base URL of a server that serves several APIs. */
const MODEL_PATH = /\/(?:chat\/completions|v1\/(?:completions|embeddings|responses|messages)|openai\/v1)\/?$/;

/** Matches the path of a base URL, as opposed to that of a file such as a model's weights. */
const BASE_PATH = /^\/$|\/v1\/?$/;

/** Matches the name of a variable, an option or a host that has to do with models. */
const MODEL_WORD =
  /(?<![a-z])(?:(?:lite|v)?llms?|models?|inference|predictor|embeddings?|openai|anthropic|o?llama|sglang|tgi)(?![a-z])/i;

/** Matches the name of a variable or an option that does not say which service its URL is for. */
const GENERIC_LABEL = /^\W*(?:(?:api|base|url|endpoint|host|server)[\W_]*)+$/i;

/** Matches the addresses at which a server listens, and those of the sidecar. */
const OWN_ADDRESS = new RegExp(`^(?:0\\.0\\.0\\.0|\\[::\\])(?::|$)|:${CALL_PORT}$`);

const MAX_OPTION_LENGTH = 64;

/** What decides whether a container's calls to a URL reach the sidecar. */
type Routing = {
  readonly providers: readonly ProviderAddress[];
  readonly upstreams?: NamedUpstreams | undefined;
  readonly capture: CapturePlan | undefined;
};

/** A URL in a container. `label` is the name of its variable, or the option that precedes it. */
type FoundUrl = { readonly place: string; readonly label: string; readonly url: URL };

/** Returns the first URL that matches in each variable, and in the command line. Skips the variables of `handled`. */
function findUrls(
  container: Container,
  handled: readonly ProviderAddress[],
  matches: (found: FoundUrl) => boolean,
): FoundUrl[] {
  const known = new Set(handled.flatMap(({ baseUrlVariables }) => baseUrlVariables));
  const variables = Object.entries(namedVariables(container)).filter(([name]) => !known.has(name));
  const line = [...(container.command ?? []), ...(container.args ?? [])].join(' ');
  const firstIn = (place: string, text: string, labelAt: (index: number) => string): FoundUrl[] =>
    [...text.matchAll(URLS)]
      .flatMap(({ 0: written, index }) => {
        const url = URL.parse(written);
        return url === null ? [] : { place, label: labelAt(index), url };
      })
      .filter(matches)
      .slice(0, 1);
  const optionBefore = (index: number): string =>
    line
      .slice(Math.max(0, index - MAX_OPTION_LENGTH), index)
      .trimEnd()
      .split(' ')
      .at(-1) ?? '';
  return [
    ...variables.flatMap(([name, value]) => firstIn(name, String(value), () => name)),
    ...firstIn('its command line', line, optionBefore),
  ];
}

/**
 * Returns a warning for each variable, and for the command line, that seems to have the URL of a self-hosted model
 * server or a gateway. Capture knows such a server only if it is an upstream.
 */
export function describeModelServers(
  container: Container,
  { providers, upstreams, capture }: Routing,
): string[] {
  const env = namedVariables(container);
  const baseUrls = providers.flatMap((each) =>
    each.baseUrlVariables.map((name) => URL.parse(env[name] ?? '')),
  );
  const declared = new Set([...(upstreams?.values() ?? []), ...baseUrls].map((url) => url?.origin));
  // Only the hooks capture plain HTTP.
  const isCaptured = ({ origin, protocol }: URL): boolean =>
    capture !== undefined && declared.has(origin) && (protocol === 'https:' || capture.mode !== 'auto');
  const namesModel = Object.keys(env).some((name) => MODEL_WORD.test(name));
  const isModelServer = ({ label, url }: FoundUrl): boolean =>
    MODEL_PATH.test(url.pathname) ||
    (BASE_PATH.test(url.pathname) && MODEL_WORD.test(`${label} ${url.hostname}`)) ||
    (namesModel && url.pathname !== '/' && BASE_PATH.test(url.pathname) && GENERIC_LABEL.test(label));
  const isUngoverned = ({ url }: FoundUrl): boolean =>
    !isCaptured(url) &&
    !OWN_ADDRESS.test(url.host) &&
    findHost(url.hostname, {}, GOVERNED_CATALOG) === undefined;
  return findUrls(container, providers, (found) => isModelServer(found) && isUngoverned(found)).map(
    ({ place, url }) =>
      `the container ${container.name} seems to have the model server ${url.hostname} in ${place}, and direct calls to it are not governed; add the annotation ${POD_KEYS.upstreams.key}: models=openai+URL, and replace that URL with $(FLYBALL_URL)/upstream/models`,
  );
}

/**
 * Returns a warning for each variable, and for the command line, that has a provider's URL. `handled` are the providers
 * whose base URL variables injection overrides or reports.
 */
export function describeProviderUrls(container: Container, handled: readonly ProviderAddress[]): string[] {
  return findUrls(container, handled, ({ url }) => isModelApi(url)).map(({ place, url }) => {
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
