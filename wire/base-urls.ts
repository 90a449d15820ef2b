// The variables that lead an agent to its sidecar, and where calls go from there.

/** What leads the calls of SDKs to the sidecar, and from there to a provider. */
export type ProviderAddress = {
  /** In paths, policies and records. */
  readonly name: string;
  /** Where calls go unless the environment says otherwise: a base URL. */
  readonly url: URL;
  /** Variables that SDKs read a base URL from, the one that wins first. */
  readonly baseUrlVariables: readonly string[];
  /** The variable that SDKs read the key from. */
  readonly keyVariable: string;
  /** What its paths begin with, such as `/v1`. */
  readonly version: string;
  /** Whether base URLs end in the version. Otherwise SDKs append it. */
  readonly isVersionInBaseUrl: boolean;
  /** Upstreams at its host are read like it under any name. Otherwise they must have its own. */
  readonly isKnownByHost?: boolean;
};

/** Hosts that a proxy of the environment must not be asked for. */
const LOOPBACK = ['127.0.0.1', 'localhost', '::1'];

/** By provider, to which of its addresses the calls of an agent go. A provider without one is left as it is. */
export type ChosenAddresses = Readonly<Record<string, string>>;

/** The usual address of each provider. */
export function usualAddresses(providers: readonly ProviderAddress[]): ChosenAddresses {
  return Object.fromEntries(providers.map(({ name }) => [name, name]));
}

/** In a base URL it stands before the id of a run. */
export const RUN_PREFIX = '/run/';

/** Such an id. Names of pods are among them. */
export const RUN_ID = /^[A-Za-z0-9][\w.:-]{0,255}$/;

/** FLYBALL_URL of an agent at the sidecar at `origin`. Its calls that name no session have `run` as theirs. */
export function agentUrl(origin: string, agent: string, run?: string): string {
  // The agent comes last: programs put another one in its place.
  return `${origin}${run === undefined ? '' : RUN_PREFIX + run}/@${agent}`;
}

/** Where SDKs find the sidecar, below this `agentUrl`: the value of each variable. */
export function baseUrls(
  providers: readonly ProviderAddress[],
  base: string,
  addresses = usualAddresses(providers),
): Readonly<Record<string, string>> {
  const urls = providers.flatMap(({ name, baseUrlVariables, version, isVersionInBaseUrl }) => {
    const address = addresses[name];
    if (address === undefined) return [];
    const url = `${base}/${address}${isVersionInBaseUrl ? version : ''}`;
    return baseUrlVariables.map((variable) => [variable, url] as const);
  });
  return { ...Object.fromEntries(urls), FLYBALL_URL: base };
}

/** A list of hosts that need no proxy, with those of this machine. */
export function withLoopback(list: string | undefined): string {
  const hosts = (list ?? '').split(',').filter((host) => host.trim() !== '');
  return [...hosts, ...LOOPBACK.filter((host) => !hosts.includes(host))].join(',');
}

/** The name of a further address of a provider, which a container of a pod had. */
export function addressOf(provider: string, container: number): string {
  return `${provider}.${container}`;
}

/** The provider that a name is an address of; undefined when it is none. */
export function providerOf<Provider extends ProviderAddress>(
  providers: readonly Provider[],
  name: string,
): Provider | undefined {
  const provider = name.replace(/\.[1-9]\d*$/, '');
  return providers.find((each) => each.name === provider);
}

/** What is wrong with the name of an upstream: a provider under another one would be a plain HTTP service, whose tokens nobody counts. */
export function disguiseProblem(
  providers: readonly ProviderAddress[],
  name: string,
  { hostname }: URL,
): string | undefined {
  const provider = providers.find(
    ({ url, isKnownByHost }) => url.hostname === hostname && !isKnownByHost,
  )?.name;
  return provider === undefined || providerOf(providers, name)?.name === provider
    ? undefined
    : `the upstream ${name} is ${hostname}: name it ${provider}, so that its tokens are counted`;
}
