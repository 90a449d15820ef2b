// Base URLs that a command may load by itself, from env files or client-specific variables.
//
// Invariant: such a URL never becomes the provider's upstream. Otherwise a program that does not load the URL would
// have its API key sent there. Instead, the URL is registered as an additional address for the provider, so that calls
// to its host are captured.

import { addressOf, type NamedUpstreams, providersBeside } from '../../lib/agent-env/base-urls.ts';
import { CLIENTS, type Client } from '../../lib/agent-env/clients.ts';
import type { UpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { parseBaseUrl } from '../local-sidecar/environment.ts';
import type { EnvFile } from './env-files.ts';

/**
 * A base URL setting. `file` is undefined if the setting comes from the environment. `url` is undefined if the value is
 * invalid.
 */
export type OwnAddress = {
  readonly provider: string;
  readonly variable: string;
  readonly file: string | undefined;
  readonly url: URL | undefined;
  /** Whether the setting applies even if Flyball sets the variable. */
  readonly overridesEnv: boolean;
};

type Address = Pick<OwnAddress, 'provider' | 'url'>;

/** Each base URL variable, with its provider. */
const VARIABLES = [
  ...PROVIDERS.flatMap(({ name, baseUrlVariables }) => baseUrlVariables.map((each) => [each, name] as const)),
  ...CLIENTS.flatMap(({ baseUrlVariables = {} }) => Object.entries(baseUrlVariables)),
];

/**
 * Finds the base URLs in these files and in the agent-specific variables of `env`. Providers that the user configured
 * explicitly are skipped, unless the file overrides the environment. A provider's default address is also skipped if
 * Flyball always overrides that provider's base URL, because the API key is sent to that address anyway.
 */
export function findOwnAddresses(
  files: readonly EnvFile[],
  {
    agent,
    env,
    named,
  }: {
    readonly agent?: Client | undefined;
    readonly env: NodeJS.ProcessEnv;
    readonly named?: NamedUpstreams | undefined;
  },
): readonly OwnAddress[] {
  const providers = providersBeside(PROVIDERS, named);
  const find = (
    file: string | undefined,
    { variables: values, overridesEnv }: Pick<EnvFile, 'variables' | 'overridesEnv'>,
    variables: typeof VARIABLES,
  ): OwnAddress[] =>
    variables.flatMap(([variable, provider]) => {
      const value = values[variable];
      const row = providers.find(({ name }) => name === provider && (overridesEnv || !named?.has(name)));
      if (typeof value !== 'string' || value === '' || row === undefined) return [];
      const url = parseBaseUrl(row, value);
      const isUsual = row.usedIfSet === undefined && url?.origin === row.url?.origin;
      return isUsual ? [] : [{ provider, variable, file, url, overridesEnv }];
    });
  return [
    ...find(
      undefined,
      { variables: env, overridesEnv: false },
      Object.entries(agent?.baseUrlVariables ?? {}),
    ),
    ...files.flatMap((file) => find(file.path, file, VARIABLES)),
  ];
}

/**
 * Returns `upstreams` with an additional address for each URL. A host that is already in `named` keeps its name,
 * because policies rely on that name. URLs for which `isSidecar` returns true are skipped, because calls must not be
 * forwarded to them.
 */
export function withOwnAddresses(
  upstreams: NamedUpstreams | undefined,
  addresses: readonly Address[],
  { named, isSidecar }: { readonly named: NamedUpstreams | undefined; isSidecar(url: URL): boolean },
): NamedUpstreams | undefined {
  const all = new Map<string, UpstreamUrl>(upstreams);
  const origins = [...(named?.values() ?? [])].map(({ origin }) => origin);
  for (const { provider, url } of addresses) {
    if (url === undefined || isSidecar(url) || origins.includes(url.origin)) continue;
    if ([...all.values()].some(({ href, api = provider }) => href === url.href && api === provider)) continue;
    let number = 1;
    while (all.has(addressOf(provider, number))) number++;
    all.set(addressOf(provider, number), Object.assign(new URL(url), { api: provider }));
  }
  return all.size === 0 ? upstreams : all;
}

/** The warning for an address that is not captured. A URL may contain a secret, so only its host is shown. */
export function describeUncaptured(
  { provider, variable, file, url, overridesEnv }: OwnAddress,
  cause: string,
): string {
  const isOfSdk = PROVIDERS.some(({ baseUrlVariables }) => baseUrlVariables.includes(variable));
  const fix = isOfSdk
    ? `export ${variable} with the address that the command should use`
    : `pass --upstream NAME=${provider}+URL, and set ${variable} to $FLYBALL_URL/upstream/NAME inside the run`;
  const value =
    url === undefined ? 'something other than a plain http:// or https:// URL' : `${url.host}, ${cause}`;
  return `calls to ${provider} may not be governed: ${file ?? 'the environment'} sets ${variable} to ${value}; ${overridesEnv ? 'remove that setting, and ' : ''}${fix}`;
}
