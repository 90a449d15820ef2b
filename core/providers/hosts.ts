// Looks up providers by host name. Used by capture, the forward proxy, pricing and bypass reports.

import { type BuiltInSite, builtInSites } from './built-in.ts';
import { CATALOG, type CatalogProvider, splitUrl } from './catalog.ts';
import { GOVERNED_CATALOG } from './names.ts';

/** A catalog provider and the path of its base URL. The host is known from context. */
export type CatalogApi = { readonly provider: CatalogProvider; readonly path: string };

/** What a host serves. */
export type ModelHost =
  | { readonly kind: 'built-in'; readonly site: BuiltInSite }
  | { readonly kind: 'catalog'; readonly apis: readonly CatalogApi[] };

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * The hosts whose calls Flyball can parse. Only the names are stored, to keep an idle sidecar's memory low: a run calls
 * few of the hundreds of hosts.
 */
export class GovernedHosts {
  /** The host names, possibly with duplicates. A name may begin with `*.`, which matches one DNS label. */
  readonly names: readonly string[];
  readonly #env: Variables;
  readonly #catalog: readonly CatalogProvider[];

  /** `env` supplies the hosts that are specific to the user's account, such as a Databricks workspace. */
  constructor(env: Variables, catalog = GOVERNED_CATALOG) {
    this.#env = env;
    this.#catalog = catalog;
    this.names = [
      ...builtInSites().map(({ hosts }) => hosts),
      ...catalog.map((provider) => provider.urls.map((url) => this.#hostOf(provider, url))),
    ]
      .flat()
      .filter((host) => host !== undefined);
  }

  /** Looks up a lowercase host name. Returns undefined if it is not governed. */
  find(host: string): ModelHost | undefined {
    const site = builtInSites().find(({ hosts }) => coversHost(hosts, host));
    if (site !== undefined) return { kind: 'built-in', site };
    const apis = this.#catalog.flatMap((provider) =>
      provider.urls
        .filter((url) => this.#hostOf(provider, url) === host)
        .map((url) => ({ provider, path: splitUrl(url).path })),
    );
    return apis.length === 0 ? undefined : { kind: 'catalog', apis };
  }

  #hostOf(provider: CatalogProvider, url: string): string | undefined {
    const { host } = splitUrl(url);
    return provider.hostVariables === undefined ? host : expandHost(host, provider, this.#env);
  }
}

/** Expands the host from the environment. Returns undefined unless the result is valid in a certificate. */
function expandHost(
  template: string,
  { hostVariables = [] }: CatalogProvider,
  env: Variables,
): string | undefined {
  if (!hostVariables.every((name) => env[name])) return undefined;
  const expanded = template.replace(/\$\{(\w+)\}/, (_, name: string) => env[name] ?? '');
  return /^(?:https:\/\/)?((?:[a-z\d-]+\.)+[a-z]+)(?:[/?]|$)/.exec(expanded.trim().toLowerCase())?.[1];
}

/** Whether `names` contains the host, either literally or through a certificate-style wildcard. */
export function coversHost(names: readonly string[], host: string): boolean {
  return names.includes(host) || names.includes(wildcardOf(host));
}

function wildcardOf(host: string): string {
  return host.replace(/^[^.]+/, '*');
}

/** Whether `path` is `prefix` or lies below it. In `prefix`, `*` represents one segment. */
export function isBelowPrefix(path: string, prefix: string): boolean {
  const segments = path.split('/');
  return prefix
    .split('/')
    .every((segment, at) => segment === segments[at] || (segment === '*' && segments[at]));
}

/**
 * Returns the API whose path is the longest prefix of `path`. If none matches, it returns the provider with the
 * shortest name. That is the host's main provider, because catalogs name subscriptions and partners by adding a suffix
 * to the main name.
 */
export function closestApi<Api extends CatalogApi>(apis: readonly Api[], path: string): Api | undefined {
  const above = apis.filter((api) => isBelowPrefix(path, api.path));
  return above.length > 0
    ? above.toSorted((a, b) => b.path.length - a.path.length)[0]
    : apis.toSorted((a, b) => a.provider.name.length - b.provider.name.length)[0];
}

/** The catalog's APIs at a fixed host name, including those that Flyball cannot read. */
export function catalogApisAt(host: string): readonly CatalogApi[] {
  const wildcard = wildcardOf(host);
  const isHere = (url: string): boolean => hasHost(url, host) || hasHost(url, wildcard);
  return CATALOG.filter(({ urls }) => urls.some(isHere)).flatMap((provider) =>
    provider.urls.filter(isHere).map((url) => ({ provider, path: splitUrl(url).path })),
  );
}

function hasHost(url: string, host: string): boolean {
  return url.startsWith(host) && (url.length === host.length || url[host.length] === '/');
}

export type ProviderAtHost = {
  readonly name: string;
  /** The path of the provider's base URL. */
  readonly path: string;
  /** Whether Flyball can parse the provider's API. */
  readonly isGoverned: boolean;
};

/**
 * Looks up the provider for a lowercase host name. Returns undefined if the host is unknown, or also serves
 * non-model APIs.
 */
export function providerAtHost(host: string): ProviderAtHost | undefined {
  const site = builtInSites().find(
    ({ hosts, unlistedHosts }) => coversHost(hosts, host) || unlistedHosts?.test(host),
  );
  const [name, path = ''] = site?.apis[0] ?? [];
  if (name !== undefined) return { name, path, isGoverned: true };
  const api = closestApi(catalogApisAt(host), '');
  if (api === undefined || api.provider.isShared || api.provider.isMixed) return undefined;
  return { name: api.provider.name, path: api.path, isGoverned: api.provider.protocol !== 'other' };
}
