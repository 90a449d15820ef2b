// Routes a pod's containers through its sidecar. Each container gets sidecar addresses that forward to its original
// upstreams.

import { isDeepStrictEqual } from 'node:util';
import { findHost } from '../../core/providers/hosts.ts';
import { GOVERNED_CATALOG } from '../../core/providers/names.ts';
import {
  addressOf,
  isOverriddenUnnamed,
  isUsed,
  type ProviderAddress,
} from '../../lib/agent-env/base-urls.ts';
import { containerVariable, keyMarker } from '../../lib/agent-env/container-variables.ts';
import { KEY_PLACEHOLDER } from '../../lib/agent-env/key-placeholder.ts';
import { isInNoProxy } from '../../lib/runtime/outbound/egress.ts';
import { type CapturePlan, captureIn, nativeVariables, withHooks } from './capture.ts';
import {
  governedVariables,
  SIDECAR_ORIGIN,
  type SidecarTarget,
  setVariables,
} from './container-environment.ts';
import { forwardProxyVariables } from './forward-proxy.ts';
import type { JsonPatchOperation } from './json-patch.ts';
import type { KeyCustody, ProviderRoute, RoutedContainer } from './key-custody.ts';
import { describeNeededSettings, describeUncapturedAgents, rejectsBaseUrl } from './known-agents.ts';
import {
  inheritedBaseUrls,
  isServerOf,
  namedVariables,
  type OwnVariable,
  ownAddress,
  ownAwsKeys,
  ownProxy,
  type ProviderEndpoint,
} from './own-variables.ts';
import type { Container, EnvVariable } from './pod.ts';
import { POD_KEYS, type PodKeyValues } from './pod-keys.ts';
import { describeModelServers, describeProviderUrls } from './provider-urls.ts';

const COUNT = 'FLYBALL_CONTAINERS';

/** Optional copies stop at this many, because thousands exceed the cost budget of the chart's admission policy. */
const MAX_COPIES = 500;

/** The settings from the pod's labels and annotations, with defaults applied. */
export type PodChoices = Pick<PodKeyValues, 'upstreams' | 'providerKeys' | 'forwardProxy' | 'baseUrls'> & {
  readonly agent: string;
  readonly providers: readonly ProviderAddress[];
  readonly capture: CapturePlan | undefined;
  /** Whether the user has turned capture off, and so needs no advice to turn it on. */
  readonly isCaptureOff: boolean;
};

/** A container with its path in the pod. */
export type ContainerPlace = { readonly path: readonly (string | number)[]; readonly container: Container };

/** The result of patching containers. */
export type ContainerPatches = {
  readonly patch: readonly JsonPatchOperation[];
  /** The base URLs and proxies that the sidecar cannot use. If there are any, the pod must be rejected. */
  readonly problems: readonly string[];
  /** The calls that may still bypass the sidecar. */
  readonly ungoverned: readonly string[];
  readonly warnings: readonly string[];
};

/**
 * Patches the containers, and adds their original variables to `originals`. `takeKeys` decides which containers get
 * placeholders.
 */
export function patchContainers(
  places: readonly ContainerPlace[],
  ofPod: PodChoices,
  originals: ContainerVariables,
  takeKeys: (containers: readonly RoutedContainer[]) => KeyCustody,
): ContainerPatches & { readonly keys: KeyCustody } {
  const { providers } = ofPod;
  const containers = places.map(({ path, container }) => {
    const podKeys = { ...ofPod, capture: captureIn(container, ofPod.capture) };
    return { path, container, podKeys, ...routeProviders(container, podKeys, originals) };
  });
  const keys = takeKeys(containers);
  const led = containers.map((routed) => {
    const { path, container, podKeys, addresses, warnings } = routed;
    const { agent, capture, upstreams } = podKeys;
    const target = { agent, addresses, named: upstreams };
    const overridden = governedVariables(container, providers, target);
    const native = capture && nativeVariables(container, overridden.variables, capture, upstreams);
    // A container that cannot be fully proxied still needs its base URLs overridden.
    const isCaptured = native?.warnings.length === 0;
    const isKept = (provider: ProviderAddress): boolean =>
      isCaptured &&
      (podKeys.baseUrls === 'keep' || rejectsBaseUrl(container, provider)) &&
      !needsBaseUrl(container, provider, podKeys, native.variables.get('NO_PROXY'));
    const redirected = providers.filter((each) => !isKept(each));
    const governed = governedVariables(container, redirected, target);
    const proxied = podKeys.forwardProxy ? forwardProxyVariables(container, governed.variables) : undefined;
    const placeholders = keys.placeholdersOf(routed).map((name) => [name, KEY_PLACEHOLDER] as const);
    const variables = [governed, proxied, native].flatMap((each) => [...(each?.variables ?? [])]);
    const patch = setVariables(path, container, new Map([...variables, ...placeholders]));
    originals.markKeys([...Object.keys(namedVariables(container)), ...keys.placeholdersOf(routed)]);
    const direct = [
      ...describeUncapturedAgents(container, capture?.mode ?? 'off'),
      ...describeUnnamedAws(container, providers, podKeys),
      ...describeUncapturedProviders(container, podKeys),
    ];
    // The forward proxy denies direct model calls.
    const bypasses = proxied?.variables.size ? [] : direct;
    return {
      patch: capture ? withHooks(path, container, capture, patch) : patch,
      ungoverned: [...warnings, ...[proxied, native].flatMap((each) => each?.warnings ?? []), ...bypasses],
      warnings: [
        ...governed.warnings,
        ...describeNeededSettings(container, governed.variables),
        ...direct.filter((each) => !bypasses.includes(each)),
        ...(capture ? [] : describeProviderUrls(container, handledIn(container, providers, podKeys))),
        ...describeModelServers(container, podKeys),
        ...describeUnreadSources(container, podKeys),
      ],
    };
  });
  return {
    keys,
    patch: led.flatMap(({ patch }) => patch),
    problems: containers.flatMap(({ problems }) => problems),
    ungoverned: led.flatMap(({ ungoverned }) => ungoverned),
    warnings: led.flatMap(({ warnings }) => warnings),
  };
}

/**
 * Whether to override a provider's base URL even in `keep` mode. This is needed when capture might route the provider's
 * calls to the wrong upstream.
 */
function needsBaseUrl(
  container: Container,
  provider: ProviderAddress,
  { upstreams }: PodChoices,
  noProxy = '',
): boolean {
  const env = namedVariables(container);
  const own = provider.baseUrlVariables.flatMap((name) => env[name] || []);
  const isCaptured = (url: string): boolean => {
    const [, host, port = 443] = /^https:\/\/([a-z][a-z\d.-]*)(?::(\d+))?(?:\/|$)/.exec(url) ?? [];
    return host !== undefined && !isInNoProxy(host, Number(port), noProxy);
  };
  const urls = own.length > 0 ? own : [provider.url?.href ?? ''];
  return (
    !urls.every(isCaptured) || provider.isCapturedAsOther === true || upstreams?.has(provider.name) === true
  );
}

/** `list` is the field of the pod's spec that has these containers. */
export function placesOf(list: string, containers: readonly Container[]): ContainerPlace[] {
  return containers.map((container, position) => ({ path: ['spec', list, position], container }));
}

/** Returns the standard providers, plus any optional provider that the container or an annotation refers to. */
function usedBy(
  container: Container,
  providers: readonly ProviderAddress[],
  { upstreams, providerKeys }: Pick<PodChoices, 'upstreams' | 'providerKeys'>,
): ProviderAddress[] {
  const env = namedVariables(container);
  const isNamed = ({ name }: ProviderAddress) => upstreams?.has(name) || providerKeys?.has(name);
  return providers
    .filter(
      (provider) =>
        provider.usedIfSet === undefined || isNamed(provider) || isOverriddenUnnamed(provider, env),
    )
    .filter((provider) => !isServerOf(container, provider));
}

/**
 * Returns the providers that `envFrom` may select. Their base URLs cannot be overridden, because that would set a
 * variable that the container may not have.
 */
function unreadBy(container: Container, podKeys: PodChoices): ProviderAddress[] {
  if (!container.envFrom?.length) return [];
  const used = usedBy(container, podKeys.providers, podKeys);
  return podKeys.providers.filter(
    (each) =>
      !used.includes(each) && !isServerOf(container, each) && inheritedBaseUrls(container, each).length > 0,
  );
}

/** Warns if `envFrom` may select a provider whose calls nothing routes. */
function describeUnreadSources(container: Container, podKeys: PodChoices): string[] {
  if (podKeys.capture || podKeys.isCaptureOff) return [];
  // The annotation already says which provider such a Secret is for.
  const keySecrets = [...(podKeys.providerKeys?.values() ?? [])].map(({ name }) => name);
  const envFrom = (container.envFrom ?? []).filter(
    ({ secretRef }) => !keySecrets.includes(secretRef?.name ?? ''),
  );
  if (unreadBy({ ...container, envFrom }, podKeys).length === 0) return [];
  return [
    `injection cannot read the envFrom of the container ${container.name}, so if that selects a provider such as Azure or Ollama, its calls are not governed; set the provider's variables in env, or add the annotation ${POD_KEYS.capture.key}: all, or off if there is no such provider`,
  ];
}

/** The providers whose base URL variables are overridden, or get a warning from `describeUnnamedAws`. */
function handledIn(
  container: Container,
  providers: readonly ProviderAddress[],
  podKeys: PodChoices,
): readonly ProviderAddress[] {
  const used = usedBy(container, providers, podKeys);
  const isReported = describeUnnamedAws(container, providers, podKeys).length > 0;
  return isReported ? [...used, ...providers.filter(({ isSigned }) => isSigned)] : used;
}

/** Warns if a container appears to use Bedrock but none of its Bedrock endpoints is overridden. */
function describeUnnamedAws(
  container: Container,
  providers: readonly ProviderAddress[],
  podKeys: PodChoices,
): string[] {
  const signed = providers.filter(({ isSigned }) => isSigned);
  if (podKeys.capture !== undefined || usedBy(container, signed, podKeys).length > 0) return [];
  const { name } = signed.find((provider) => isUsed(provider, namedVariables(container))) ?? {};
  const fix = `set their destination in the annotation ${POD_KEYS.upstreams.key}: ${name}=${name}+URL`;
  return name === undefined
    ? []
    : [`${notGoverned(container, name)} its endpoint or credentials cannot be determined; ${fix}`];
}

/** Warns if a container has an API key for a catalog provider, but nothing routes that provider's calls. */
function describeUncapturedProviders(container: Container, podKeys: PodChoices): string[] {
  const env = namedVariables(container);
  const baseUrls = podKeys.providers.flatMap((each) => each.baseUrlVariables.map((name) => env[name] ?? ''));
  const routed = [...(podKeys.upstreams?.values() ?? []), ...baseUrls.map((url) => URL.parse(url))]
    .flatMap((url) => (url && findHost(url.hostname)?.apis) ?? [])
    .map(({ name }) => name);
  const isRouted = (name: string): boolean =>
    routed.includes(name) ||
    podKeys.upstreams?.has(name) ||
    Object.values(env).some((value) => value?.startsWith(`$(FLYBALL_URL)/${name}`));
  return Object.keys(env).flatMap((variable) => {
    const owners = GOVERNED_CATALOG.filter(({ keys }) => keys?.includes(variable));
    const [{ name, hostVariables } = {}] = owners.toSorted((a, b) => a.name.length - b.name.length);
    if (!name || (podKeys.capture && !hostVariables) || owners.some((each) => isRouted(each.name))) return [];
    const fix = hostVariables
      ? `${POD_KEYS.upstreams.key}: ${name}=${name}+URL`
      : `${POD_KEYS.capture.key}: hooks, or set its base URL to $(FLYBALL_URL)/${name}`;
    return `the container ${container.name} sets ${variable}, and its direct calls to ${name} are not governed; add the annotation ${fix}`;
  });
}

/** Chooses for each provider the sidecar address that forwards to the container's original base URL. */
function routeProviders(
  container: Container,
  podKeys: PodChoices,
  originals: ContainerVariables,
): Pick<SidecarTarget, 'addresses'> &
  Pick<RoutedContainer, 'routes'> &
  Pick<ContainerPatches, 'problems' | 'warnings'> {
  const { upstreams, capture } = podKeys;
  const known = usedBy(container, podKeys.providers, podKeys);
  const proxy = ownProxy(container);
  if (proxy.kind === 'unusable') {
    const problem = `${wouldBypass(container, 'any provider')} ${proxy.problem}: read the entire value from a Secret`;
    return { addresses: {}, routes: {}, problems: [problem], warnings: [] };
  }
  const providers = known.map((provider) => {
    const isAnnotated = upstreams?.has(provider.name) === true;
    const own: ProviderEndpoint = isAnnotated
      ? { kind: 'known', variables: [] }
      : ownAddress(container, provider, SIDECAR_ORIGIN);
    return { provider: provider.name, own, api: provider.usedIfSet === undefined ? '' : `${provider.name}+` };
  });
  const variables = providers.flatMap(({ own }) => (own.kind === 'known' ? own.variables : []));
  const awsKeys = mayCallAws(known, capture) ? ownAwsKeys(container) : [];
  // The sidecar captures the addresses in these variables, and reports direct connections to them.
  const unread = unreadBy(container, podKeys).flatMap((each) => inheritedBaseUrls(container, each));
  const all = [...variables, ...originals.ifRoomFor(unread), ...proxy.variables, ...awsKeys];
  const number = all.length === 0 ? 0 : originals.numberOf(all);
  const addresses: Record<string, string> = {};
  const routes: Record<string, ProviderRoute> = {};
  for (const { provider, own } of providers) {
    const usual = { address: provider, baseUrl: '' };
    if (own.kind === 'known') {
      const further = { address: addressOf(provider, number), baseUrl: JSON.stringify(own.variables) };
      routes[provider] = own.variables.length === 0 ? usual : further;
      addresses[provider] = routes[provider].address;
    } else if (own.kind === 'sidecar') routes[provider] = usual;
  }
  return { addresses, routes, ...describeUnrouted(container, providers) };
}

/** Explains why a container's calls to some providers cannot be routed. `api` is the prefix of an upstream's URL. */
function describeUnrouted(
  container: Container,
  providers: readonly { readonly provider: string; readonly own: ProviderEndpoint; readonly api: string }[],
): Pick<ContainerPatches, 'problems' | 'warnings'> {
  const problems: string[] = [];
  const warnings: string[] = [];
  for (const { provider, own, api } of providers) {
    const annotation = `the annotation ${POD_KEYS.upstreams.key}: ${provider}=${api}URL`;
    const fix = `correct the variable, or override it with ${annotation}; set query parameters and credentials in the agent's client`;
    if (own.kind === 'unusable') problems.push(`${wouldBypass(container, provider)} ${own.problem}: ${fix}`);
    if (own.kind === 'missing')
      warnings.push(
        `${notGoverned(container, provider)} ${own.problem}; set their destination in ${annotation}`,
      );
  }
  return { problems, warnings };
}

/**
 * Whether the container may call AWS through the sidecar. A captured Bedrock call needs no endpoint in the container's
 * variables.
 */
function mayCallAws(used: readonly ProviderAddress[], capture: CapturePlan | undefined): boolean {
  return capture !== undefined || used.some(({ isSigned }) => isSigned);
}

function wouldBypass({ name }: Container, target: string): string {
  return `calls from the container ${name} to ${target} would bypass the sidecar, because`;
}

function notGoverned({ name }: Container, target: string): string {
  return `calls from the container ${name} to ${target} are not governed, because`;
}

/**
 * Collects the containers' original variables, renamed for use in the sidecar. Each container gets a number, and
 * containers with identical variables share one.
 */
export class ContainerVariables {
  readonly #containers: (readonly EnvVariable[])[];
  readonly #given: number;
  readonly #markers = new Set<string>();
  /** The variables that the copies refer to, by name. Equal names have equal definitions. */
  readonly #referenced = new Map<string, EnvVariable>();

  /** `env` is the environment of an already injected sidecar. Existing containers keep their numbers. */
  constructor(env: readonly EnvVariable[] = []) {
    const count = Number(env.findLast(({ name }) => name === COUNT)?.value ?? 0);
    // The count is untrusted: the pod's creator can set any value.
    this.#given = count >= 0 ? Math.min(Math.floor(count), env.length) : 0;
    const groups = Map.groupBy(env, ({ name }) => /^FLYBALL_\d+_/.exec(name)?.[0]);
    this.#containers = Array.from(
      { length: this.#given },
      (_, at) => groups.get(containerVariable(at + 1, '')) ?? [],
    );
  }

  /** Returns the 1-based number assigned to containers with these variables. */
  numberOf(variables: readonly OwnVariable[]): number {
    const renamed = (number: number): EnvVariable[] =>
      variables.flatMap(({ name, definitions }) =>
        definitions.map((definition, source) => ({
          name: containerVariable(number, name, source + 1),
          ...definition,
        })),
      );
    for (const each of variables.flatMap(({ referenced }) => referenced))
      this.#referenced.set(each.name, each);
    const known = this.#containers.findIndex((each, at) => isDeepStrictEqual(each, renamed(at + 1)));
    return known < 0 ? this.#containers.push(renamed(this.#containers.length + 1)) : known + 1;
  }

  /** Returns these optional variables, or none if the sidecar would get too many. */
  ifRoomFor(variables: readonly OwnVariable[]): readonly OwnVariable[] {
    const added = variables.flatMap(({ definitions }) => definitions);
    return this.#containers.flat().length + added.length <= MAX_COPIES ? variables : [];
  }

  /** Records the catalog's key variables among `names`, so that the sidecar watches those providers for bypasses. */
  markKeys(names: readonly string[]): void {
    for (const name of names)
      if (GOVERNED_CATALOG.some(({ keys }) => keys?.includes(name))) this.#markers.add(keyMarker(name));
  }

  /** The variables to set in the sidecar's environment. */
  get variables(): EnvVariable[] {
    const added = this.#containers.slice(this.#given);
    const count = added.length === 0 ? [] : [{ name: COUNT, value: String(this.#containers.length) }];
    return [
      ...count,
      ...this.#referenced.values(),
      ...added.flat(),
      ...[...this.#markers].map((name) => ({ name, value: 'true' })),
    ];
  }
}
