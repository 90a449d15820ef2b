// Finds the provider at an address. Capture, upstreams, the forward proxy and bypass reports all use this lookup.

import { type BuiltInSite, builtInSites } from './built-in.ts';
import { CATALOG, type CatalogProvider, splitUrl } from './catalog.ts';
import { GOVERNED_CATALOG } from './names.ts';

/** A provider at a known host, and the path of its base URL there. */
export type HostApi = {
  readonly name: string;
  readonly path: string;
  /** Absent for a provider with a dedicated implementation. */
  readonly catalog?: CatalogProvider;
};

/** What a host serves. */
export type ModelHost = {
  readonly apis: readonly HostApi[];
  /** Set if its providers have a dedicated implementation. */
  readonly site?: BuiltInSite;
};

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * The hosts whose calls Flyball can parse. Only the names are stored, to keep an idle sidecar's memory low: a run calls
 * few of the hundreds of hosts.
 */
export class GovernedHosts {
  /** The host names, possibly with duplicates. A name may begin with `*.`, which matches one DNS label. */
  readonly names: readonly string[];
  readonly #env: Variables;

  /** `env` supplies the hosts that are specific to the user's account, such as a Databricks workspace. */
  constructor(env: Variables) {
    this.#env = env;
    this.names = [
      ...builtInSites().map(({ hosts }) => hosts),
      ...GOVERNED_CATALOG.map((provider) => provider.urls.map((url) => hostOf(provider, url, env))),
    ]
      .flat()
      .filter((host) => host !== undefined);
  }

  /** Looks up a lowercase host name, whether or not `names` covers it. */
  find(host: string): ModelHost | undefined {
    return findHost(host, this.#env, GOVERNED_CATALOG);
  }
}

/**
 * Returns what a lowercase host name serves, whether or not it is captured; undefined if it is unknown. In the catalog,
 * an exact name takes precedence over a wildcard, and a wildcard over `unlistedHosts`.
 */
export function findHost(host: string, env: Variables = {}, providers = CATALOG): ModelHost | undefined {
  const site = builtInSites().find(
    ({ hosts, unlistedHosts }) => coversHost(hosts, host) || unlistedHosts?.test(host),
  );
  if (site !== undefined) return toModelHost(site);
  const where = (isHere: (provider: CatalogProvider, url: string) => boolean): ModelHost | undefined => {
    const apis: HostApi[] = [];
    for (const catalog of providers)
      for (const url of catalog.urls)
        if (isHere(catalog, url)) apis.push({ name: catalog.name, path: splitUrl(url).path, catalog });
    return apis.length === 0 ? undefined : { apis };
  };
  const listedAs = (name: string) => where((provider, url) => hostOf(provider, url, env) === name);
  return listedAs(host) ?? listedAs(wildcardOf(host)) ?? where((provider) => isUnlistedHost(provider, host));
}

/** What the hosts of a built-in site serve. */
export function toModelHost(site: BuiltInSite): ModelHost {
  return { site, apis: site.apis.map(([name, path]) => ({ name, path })) };
}

/** Whether the host matches one of the provider's `unlistedHosts`. */
export function isUnlistedHost({ unlistedHosts }: CatalogProvider, host: string): boolean {
  if (unlistedHosts === undefined) return false;
  const labels = host.split('.');
  return unlistedHosts
    .map((pattern) => pattern.split('.'))
    .some(
      (own) =>
        own.length === labels.length && own.every((label, at) => label === '*' || label === labels[at]),
    );
}

/**
 * Returns the host of one of a provider's URLs. If it depends on the environment, returns undefined unless the result is
 * valid in a certificate.
 */
function hostOf({ hostVariables }: CatalogProvider, url: string, env: Variables): string | undefined {
  const { host } = splitUrl(url);
  if (!host.includes('$')) return host;
  if (hostVariables?.some((name) => !env[name])) return undefined;
  const expanded = host.replace(/\$\{(\w+)\}/, (_, name: string) =>
    (env[name] ?? '').trim().replace(/^https:\/\//i, ''),
  );
  return /^((?:[a-z\d-]+\.)+[a-z]+)(?:[/?]|$)/.exec(expanded.toLowerCase())?.[1];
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
 * Returns the API whose path is the longest prefix of `path`. Otherwise it prefers the APIs below `path`, because a base
 * URL may omit the version, and then the shortest name. That is the host's main provider, because subscriptions and
 * partners are named by adding a suffix to the main name.
 */
export function closestApi<Api extends HostApi>(apis: readonly Api[], path: string): Api | undefined {
  const above = apis.filter((api) => isBelowPrefix(path, api.path));
  if (above.length > 0) return above.toSorted((a, b) => b.path.length - a.path.length)[0];
  const below = apis.filter((api) => isBelowPrefix(api.path, path));
  return (below.length > 0 ? below : apis).toSorted((a, b) => a.name.length - b.name.length)[0];
}

/**
 * Looks up the main provider at a lowercase host name. Returns undefined if the host is unknown, or also serves
 * non-model APIs.
 */
export function providerAtHost(host: string): HostApi | undefined {
  const api = closestApi(findHost(host)?.apis ?? [], '');
  return api?.catalog?.isShared || api?.catalog?.isMixed ? undefined : api;
}

let listedHosts: readonly string[] | undefined;

/**
 * Whether only a pattern matches this provider's host, as for an Azure resource. A customer owns such a host, and may
 * have restricted it to a private network.
 */
export function isCustomerHost(host: string): boolean {
  listedHosts ??= new GovernedHosts({}).names;
  return !isProviderOperated(listedHosts, host);
}

/**
 * Whether the provider itself operates the host. That is true for one of `names` and its subdomains, such as
 * `eu.api.openai.com`. It is false if only a wildcard matches, because any customer may own such a host.
 */
export function isProviderOperated(names: readonly string[], host: string): boolean {
  return names.includes(host) || names.includes(host.slice(host.indexOf('.') + 1));
}
