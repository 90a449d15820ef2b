// Undoes an injection, so that a manifest can be injected again. The containers' original base URLs are read from the
// sidecar, which keeps them in order to forward calls. Overridden API keys are lost, so their placeholders stay.

import { isDeepStrictEqual } from 'node:util';
import { withLoopback } from '../../lib/agent-env/base-urls.ts';
import {
  addedTrustVariables,
  HOOK_VARIABLES,
  type HookVariable,
  hookVariables,
  javaOptions,
  POD_HOOK_FOLDER,
  tunnelVariables,
} from '../../lib/agent-env/capture-variables.ts';
import { containerVariable, withOriginalReferences } from '../../lib/agent-env/container-variables.ts';
import { proxyVariables } from '../../lib/agent-env/forward-proxy.ts';
import { CAPTURE_PORT } from '../../lib/agent-env/ports.ts';
import { RUN, SIDECAR_ORIGIN } from './container-environment.ts';
import { type ContainerPlace, placesOf } from './container-patches.ts';
import { definitionsOf } from './definitions.ts';
import { directHostVariables } from './forward-proxy.ts';
import { EVICTABLE, UNGOVERNED } from './injection.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import { namedVariables } from './own-variables.ts';
import type { Container, EnvVariable, Pod } from './pod.ts';
import { INJECTED_WITH } from './pod-keys.ts';

/** Matches the volumes that injection adds. See `freeName` for the number. */
const OWN_VOLUME = /^flyball-(?:identity|state|keys|capture|upstream-ca)(?:-\d+)?$/;

/** Matches the sidecar's copy of a container's proxy. */
const COPIED_PROXY = /^FLYBALL_\d+_(https?_proxy)$/i;

const PROXIES = [proxyVariables(SIDECAR_ORIGIN), tunnelVariables(CAPTURE_PORT)];

/**
 * Returns the patch that removes the sidecar at this index among the init containers, and restores the other
 * containers. Returns undefined if injection has overwritten a container's own proxy or CA variables, which cannot be
 * restored.
 */
export function removeSidecar(pod: Pod, position: number): JsonPatchOperation[] | undefined {
  const { containers, initContainers, volumes } = pod.spec;
  const inits = placesOf('initContainers', initContainers ?? []);
  const injected = inits[position]?.container;
  const sidecar = injected && { ...injected, env: (injected.env ?? []).map(toOriginalCopy) };
  const places = [...placesOf('containers', containers), ...inits.toSpliced(position, 1)];
  if (
    sidecar === undefined ||
    hasLostSettings(
      places.map(({ container }) => container),
      sidecar,
    )
  )
    return undefined;
  const own = (sidecar.volumeMounts ?? []).map(({ name }) => name).filter((name) => OWN_VOLUME.test(name));
  return [
    ...places.flatMap((place) => restoreContainer(place, sidecar)),
    ...restoreAnnotations(pod, own),
    ...toEdits(['spec', 'volumes'], volumes, (volume) => (own.includes(volume.name) ? undefined : volume)),
    { op: 'remove', path: pointer('spec', 'initContainers', position) },
  ];
}

function toOriginalCopy(copy: EnvVariable): EnvVariable {
  return copy.value === undefined ? copy : { ...copy, value: withOriginalReferences(copy.value) };
}

function isProxied(container: Container): boolean {
  const { HTTPS_PROXY } = namedVariables(container);
  return PROXIES.some((each) => each.HTTPS_PROXY === HTTPS_PROXY);
}

function hasLostSettings(containers: readonly Container[], sidecar: Container): boolean {
  if (!containers.some(isProxied)) return false;
  const { FLYBALL_POD_CAPTURE, FLYBALL_POD_CAS } = namedVariables(sidecar);
  if (FLYBALL_POD_CAPTURE === 'all' && FLYBALL_POD_CAS !== undefined) return true;
  return (sidecar.env ?? []).some(({ name, ...copy }) => {
    const [, proxy] = COPIED_PROXY.exec(name) ?? [];
    return proxy !== undefined && !containers.some((each) => isDeepStrictEqual(copy, inherited(each, proxy)));
  });
}

/** The definition that `envFrom` gives a variable that is not in `env`; undefined if it can give none. */
function inherited(container: Container, name: string): Omit<EnvVariable, 'name'> | undefined {
  return definitionsOf({ ...container, env: [] }, name)[0];
}

function restoreContainer({ path, container }: ContainerPlace, sidecar: Container): JsonPatchOperation[] {
  const { env, volumeMounts } = container;
  if (namedVariables(container).FLYBALL_GRPC === undefined) return [];
  return [
    ...toEdits([...path, 'env'], env, (variable) => restoreVariable(variable, container, sidecar)),
    ...toEdits([...path, 'volumeMounts'], volumeMounts, (mount) =>
      mount.mountPath === POD_HOOK_FOLDER ? undefined : mount,
    ),
  ];
}

/** Returns the variable as it was before injection, or undefined if injection added it. */
function restoreVariable(
  variable: EnvVariable,
  container: Container,
  sidecar: Container,
): EnvVariable | undefined {
  const { name, value = '' } = variable;
  const { FLYBALL_URL: base } = namedVariables(container);
  if (name === RUN.name)
    return variable.valueFrom?.fieldRef?.fieldPath === 'metadata.name' ? undefined : variable;
  if (/^FLYBALL_(?:URL|GRPC|OWN_\w+)$/.test(name)) return undefined;
  if (base !== undefined && value.startsWith(`${base}/`))
    return restoreBaseUrl(name, value.slice(base.length + 1), container, sidecar);
  if (variable.valueFrom != null) return variable;
  const hook = HOOK_VARIABLES.find((each) => each === name);
  if (hook !== undefined && value.includes(POD_HOOK_FOLDER)) return restoreHooked(hook, value, container);
  if (name.toUpperCase() === 'NO_PROXY')
    return toVariable(name, restoreNoProxy(variable, container, sidecar));
  return isProxied(container) ? restoreProxied(variable, container) : variable;
}

function restoreProxied(variable: EnvVariable, container: Container): EnvVariable | undefined {
  const { name, value = '' } = variable;
  if (name === 'JDK_JAVA_OPTIONS')
    return toVariable(name, value.replace(javaOptions(POD_HOOK_FOLDER, CAPTURE_PORT), '').trim());
  const trust = addedTrustVariables(POD_HOOK_FOLDER);
  const hasAddedTrust = namedVariables(container).SSL_CERT_DIR === trust.SSL_CERT_DIR;
  const isAdded =
    value.startsWith(POD_HOOK_FOLDER) ||
    PROXIES.some((each) => each[name] === value) ||
    (hasAddedTrust && name in trust);
  return isAdded ? undefined : variable;
}

/** `path` is what follows FLYBALL_URL. It begins with the provider, and with the number of any original base URL. */
function restoreBaseUrl(
  name: string,
  path: string,
  container: Container,
  sidecar: Container,
): EnvVariable | undefined {
  const [, provider, number = 0] = /^([^/]+?)(?:\.(\d+))?(?:\/|$)/.exec(path) ?? [];
  const fallback = inherited(container, name);
  const copy = sidecar.env?.find((each) => each.name === containerVariable(Number(number), name));
  if (copy !== undefined)
    return isDeepStrictEqual(copy, { ...fallback, name: copy.name }) ? undefined : { ...copy, name };
  const named = (namedVariables(sidecar).FLYBALL_UPSTREAMS ?? '').split(',');
  const isNamed = named.some((entry) => entry.trim().startsWith(`${provider}=`));
  // The sidecar has no copy of a variable from `envFrom` if an empty value hid it.
  return fallback === undefined || isNamed ? undefined : { name, value: '' };
}

function restoreHooked(name: HookVariable, value: string, { env }: Container): EnvVariable | undefined {
  const source = env?.find((each) => each.name === `FLYBALL_OWN_${name}`);
  if (source !== undefined) return { ...source, name };
  // `hookVariables` replaces the hook of any version with the current one, which then comes first.
  const hook = hookVariables({}, POD_HOOK_FOLDER)[name];
  const rest = hookVariables({ [name]: value }, POD_HOOK_FOLDER)[name].slice(hook.length + 1);
  return rest === `$(${name})` ? undefined : toVariable(name, rest);
}

/** Returns the original list, or '' if the container had none in `env`. */
function restoreNoProxy({ name, value = '' }: EnvVariable, container: Container, sidecar: Container): string {
  const extend = (list: string | undefined): string => {
    const governed = new Map([[name, withLoopback(list)]]);
    return (isProxied(container) ? new Map(directHostVariables(governed)) : governed).get(name) ?? '';
  };
  const originalsOf = (spelling: string): (string | undefined)[] =>
    (sidecar.env ?? [])
      .filter((copy) => copy.name.replace(/^FLYBALL_\d+_/, '') === spelling)
      .map((copy) => copy.value);
  const original = originalsOf(name).find((list) => list !== undefined && extend(list) === value);
  const absent = container.envFrom?.length ? '$(NO_PROXY),$(no_proxy)' : undefined;
  const derived = [absent, ...['NO_PROXY', 'no_proxy'].flatMap(originalsOf)];
  const isAdded = value === '$(NO_PROXY)' || derived.some((list) => extend(list) === value);
  return original ?? (isAdded ? '' : value);
}

function toVariable(name: string, value: string): EnvVariable | undefined {
  return value === '' ? undefined : { name, value };
}

function restoreAnnotations({ metadata }: Pod, volumes: readonly string[]): JsonPatchOperation[] {
  const annotations = metadata?.annotations ?? {};
  const evictable = (annotations[EVICTABLE] ?? '').split(',').filter((name) => !volumes.includes(name));
  const pathOf = (key: string): string => pointer('metadata', 'annotations', key);
  const added = [UNGOVERNED, INJECTED_WITH].filter((key) => key in annotations);
  const patch = added.map((key): JsonPatchOperation => ({ op: 'remove', path: pathOf(key) }));
  if (!(EVICTABLE in annotations)) return patch;
  return [...patch, { op: 'replace', path: pathOf(EVICTABLE), value: evictable.join(',') }];
}

/** Replaces the items of a list that `edit` changes, and removes those for which it returns undefined. */
function toEdits<Item>(
  path: ContainerPlace['path'],
  items: readonly Item[] | null | undefined,
  edit: (item: Item) => Item | undefined,
): JsonPatchOperation[] {
  const patch = (items ?? []).flatMap((item, at): JsonPatchOperation[] => {
    const value = edit(item);
    if (value === undefined) return [{ op: 'remove', path: pointer(...path, at) }];
    return isDeepStrictEqual(value, item) ? [] : [{ op: 'replace', path: pointer(...path, at), value }];
  });
  // A removal shifts the items after it.
  return patch.reverse();
}
