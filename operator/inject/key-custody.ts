// Mounts the keys of providers and other upstreams only into the sidecar. The other containers get a placeholder.

import { type ProviderAddress, suggestProvider } from '../../lib/agent-env/base-urls.ts';
import { type KeyForm, parseKeyName, toKeyName } from '../../lib/agent-env/key-name.ts';
import { KEY_PLACEHOLDER } from '../../lib/agent-env/key-placeholder.ts';
import type { AnnotatedKey } from './key-entries.ts';
import type { Container, Volume } from './pod.ts';
import { POD_KEYS, type PodKeyValues } from './pod-keys.ts';
import { NO_ADDITIONS, type SidecarAdditions } from './sidecar-additions.ts';
import { freeName } from './sidecar-container.ts';

const FOLDER = '/var/run/flyball-keys';

/** The route from a container to a provider. */
export type ProviderRoute = {
  /** The address at the sidecar, such as `openai.1`. */
  readonly address: string;
  /**
   * Identifies the container's original base URL, or is '' if it had none. Equal values are guaranteed to mean the same
   * URL.
   */
  readonly baseUrl: string;
};

/** A container, with a route for each provider that it reaches through the sidecar. */
export type RoutedContainer = {
  readonly container: Container;
  readonly routes: Readonly<Record<string, ProviderRoute>>;
};

export type KeyCustody = SidecarAdditions & {
  /** The variables of this container that get the placeholder. */
  placeholdersOf(routed: RoutedContainer): readonly string[];
};

/** An API key, and the only address to which it may be sent. */
type Key = {
  /** The provider, or the upstream that the pod declares. */
  readonly name: string;
  /** Undefined for a declared upstream, which has the same address in every container. */
  readonly provider: ProviderAddress | undefined;
  readonly secret: string;
  readonly entry: string;
  readonly form: KeyForm | undefined;
  /**
   * The route for the key. It is undefined if no container calls the provider through the sidecar, or if the key's
   * address is ambiguous.
   */
  readonly route: ProviderRoute | undefined;
};

/** The Secret entries listed in the annotation, and the pod that they apply to. */
export type KeyRequest = {
  readonly entries: ReadonlyMap<string, AnnotatedKey>;
  readonly providers: readonly ProviderAddress[];
  /** The pod's containers, followed by its init containers. */
  readonly containers: readonly RoutedContainer[];
  readonly volumes: readonly Volume[];
};

/**
 * Mounts the keys into the sidecar. The Secrets are optional: the pod starts without them, and the
 * sidecar gets the keys once they exist.
 */
export function mountKeys(request: KeyRequest): KeyCustody {
  const { containers, volumes } = request;
  const keys = keysOf(request).map((key) => ({ ...key, route: routeOf(key, containers) }));
  if (keys.length === 0) return { ...NO_ADDITIONS, placeholdersOf: () => [] };
  const name = freeName(
    'flyball-keys',
    volumes.map((volume) => volume.name),
  );
  const sources = [...new Map(keys.map((key) => [pathOf(key), key]))].map(([path, { secret, entry }]) => ({
    secret: { name: secret, optional: true, items: [{ key: entry, path }] },
  }));
  const files = keys.flatMap((key) =>
    key.route ? `${toKeyName({ upstream: key.route.address, form: key.form })}=${FOLDER}/${pathOf(key)}` : [],
  );
  return {
    env: [{ name: 'FLYBALL_PROVIDER_KEYS', value: files.join(',') }],
    mounts: [{ name, mountPath: FOLDER, readOnly: true }],
    volumes: [{ name, projected: { sources } }],
    warnings: [...warningsOf(keys, request), ...keys.flatMap(describeUnused)],
    placeholdersOf: (routed) => keys.flatMap((key) => placeholdersOf(key, routed)),
  };
}

/**
 * Handles containers that are added after the keys were mounted into the sidecar. `held` is the sidecar's
 * FLYBALL_PROVIDER_KEYS. Existing keys keep their addresses.
 */
export function shareKeys(request: KeyRequest, held: string): KeyCustody {
  const { containers } = request;
  const addresses = held.split(',').map((file) => parseKeyName(file.replace(/=.*/, ''))?.upstream);
  const keys = keysOf(request).map((key) => {
    const routes = containers.flatMap((routed) => routeIn(routed, key) ?? []);
    return { ...key, route: routes.find(({ address }) => addresses.includes(address)) };
  });
  return {
    ...NO_ADDITIONS,
    warnings: warningsOf(keys, request),
    placeholdersOf: (routed) => keys.flatMap((key) => placeholdersOf(key, routed)),
  };
}

function keysOf({ entries, providers }: KeyRequest): Omit<Key, 'route'>[] {
  const keyed = providers.filter(({ name, keyVariable }) => keyVariable !== undefined && entries.has(name));
  const names = new Set([...keyed.map(({ name }) => name), ...entries.keys()]);
  return [...names].flatMap((name) => {
    const provider = keyed.find((each) => each.name === name);
    const { name: secret, entry = provider?.keyVariable ?? name, form } = entries.get(name) ?? {};
    return secret === undefined ? [] : { name, provider, secret, entry, form };
  });
}

/** Returns a container's route to the key's upstream, or undefined if its calls there do not go through the sidecar. */
function routeIn(
  { routes }: RoutedContainer,
  { name, provider }: Omit<Key, 'route'>,
): ProviderRoute | undefined {
  return provider === undefined ? { address: name, baseUrl: '' } : routes[name];
}

/**
 * Returns the path of a key's file. It includes the Secret and entry names, so the sidecar can report them if the file
 * is missing.
 */
function pathOf({ secret, entry }: Key): string {
  return `${secret}/${entry}`;
}

/**
 * Returns the route for a key, or undefined if it is ambiguous. It never guesses, because a gateway's key must not be
 * sent to the provider, or a provider's key to the gateway.
 */
function routeOf(key: Omit<Key, 'route'>, containers: readonly RoutedContainer[]): ProviderRoute | undefined {
  if (key.provider === undefined) return { address: key.name, baseUrl: '' };
  const { name, keyVariable } = key.provider;
  const routed = containers.filter(({ routes }) => routes[name] !== undefined);
  const referring = routed.find(({ container }) => variablesOf(key, container).length > 0);
  const isClear = new Set(routed.map(({ routes }) => routes[name]?.baseUrl)).size === 1;
  // After an earlier injection, a placeholder has replaced the reference.
  const replaced = routed.find(({ container }) =>
    container.env?.some((each) => each.name === keyVariable && each.value === KEY_PLACEHOLDER),
  );
  return (referring ?? (isClear ? routed[0] : replaced))?.routes[name];
}

function describeUnused({ name, route }: Key): string[] {
  if (route !== undefined) return [];
  return [
    `the key for ${name} is not used, because the provider's address is unknown; set its base URL in flyball.dev/upstreams`,
  ];
}

/**
 * Returns the container's variables to replace with a placeholder: all that refer to the Secret entry, or else the
 * provider's key variable. In the latter case, a container that calls a different address keeps its own key.
 */
function placeholdersOf(key: Key, routed: RoutedContainer): string[] {
  const route = routeIn(routed, key);
  if (route === undefined) return [];
  const own = variablesOf(key, routed.container);
  const keyVariable = key.provider?.keyVariable;
  if (own.length > 0 || keyVariable === undefined) return own;
  return route.baseUrl === key.route?.baseUrl ? [keyVariable] : [];
}

/** Returns the container's variables that take their value from this Secret entry. */
function variablesOf({ secret, entry }: Omit<Key, 'route'>, { env, envFrom }: Container): string[] {
  const single = (env ?? []).filter(({ valueFrom }) => {
    const { secretKeyRef } = (valueFrom ?? {}) as { secretKeyRef?: { name?: string; key?: string } };
    return secretKeyRef?.name === secret && secretKeyRef.key === entry;
  });
  const whole = (envFrom ?? [])
    .filter(({ secretRef }) => secretRef?.name === secret)
    .map(({ prefix = '' }) => prefix + entry);
  return [...single.map(({ name }) => name), ...whole];
}

function warningsOf(keys: readonly Key[], { containers, volumes }: KeyRequest): string[] {
  return [
    ...containers.flatMap((routed) => keys.flatMap((key) => describeLeak(key, routed, volumes))),
    ...keys.flatMap((key) => describeOtherUrls(key, containers)),
  ];
}

/**
 * A container that loads the key gets the placeholder, which the sidecar replaces only at the key's URL. This compares
 * the base URLs in `env` alone, because containers with different `envFrom` sources usually have the same URL.
 */
function describeOtherUrls(key: Key, containers: readonly RoutedContainer[]): string[] {
  if (key.provider === undefined) return [];
  const { name, baseUrlVariables } = key.provider;
  const urlOf = (routed: RoutedContainer | undefined): string | undefined =>
    routed?.container.env?.findLast((each) => baseUrlVariables.includes(each.name))?.value;
  const routed = containers.filter(({ routes }) => routes[name] !== undefined);
  const keyUrl = urlOf(routed.find(({ routes }) => routes[name] === key.route));
  return routed
    .filter((each) => variablesOf(key, each.container).length > 0 && urlOf(each) !== keyUrl)
    .filter(({ routes }) => routes[name]?.baseUrl !== key.route?.baseUrl)
    .map(
      ({ container }) =>
        `the container ${container.name} loads the key for ${name}, but the sidecar sends that key to only one URL; make sure that all containers that load it have the same base URL`,
    );
}

function describeLeak(key: Key, routed: RoutedContainer, volumes: readonly Volume[]): string[] {
  const { container } = routed;
  const { name } = key;
  const keeps = `the container ${container.name} still has the key for ${name}`;
  const mounted = volumes.find(
    (volume) =>
      containsKey(volume, key) && container.volumeMounts?.some((mount) => mount.name === volume.name),
  );
  if (mounted !== undefined)
    return [`${keeps}, in the volume ${mounted.name}; remove the Secret ${key.secret} from that volume`];
  return routeIn(routed, key) === undefined && variablesOf(key, container).length > 0
    ? [`${keeps}, because its calls to that provider do not go through the sidecar`]
    : [];
}

function containsKey({ secret, projected }: Volume, key: Key): boolean {
  const sources = [
    ...(secret == null ? [] : [{ name: secret.secretName, items: secret.items }]),
    ...(projected?.sources ?? []).flatMap((source) => source.secret ?? []),
  ];
  return sources.some(
    ({ name, items }) =>
      name === key.secret && (!items?.length || items.some((item) => item.key === key.entry)),
  );
}

/** Explains why the sidecar cannot hold the keys that a pod's annotation lists, and how to fix that. */
export function findKeyProblem(
  { providerKeys, upstreams }: PodKeyValues,
  providers: readonly ProviderAddress[],
): string | undefined {
  const names = providers.flatMap(({ name, keyVariable }) => (keyVariable === undefined ? [] : name));
  const listed = [...(providerKeys?.keys() ?? [])];
  const unknown = listed.findIndex((name) => !names.includes(name) && !upstreams?.has(name));
  const written = listed[unknown];
  if (written === undefined) return undefined;
  // The name may be a pasted key, so the message gives its position.
  const fix = suggestProvider(written, [...(upstreams?.keys() ?? []), ...names]);
  return `entry ${unknown + 1} of the annotation ${POD_KEYS.providerKeys.key} names neither a provider nor an upstream in ${POD_KEYS.upstreams.key}; ${fix}`;
}
