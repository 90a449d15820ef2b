// Injects the sidecar: takes a pod, and returns a JSON patch.

import {
  addressOf,
  isOverriddenUnnamed,
  isUsed,
  type NamedUpstreams,
  type ProviderAddress,
  providersBeside,
  upstreamProblem,
} from '../../common/agent-env/base-urls.ts';
import { containerVariable } from '../../common/agent-env/container-variables.ts';
import { KEY_PLACEHOLDER } from '../../common/agent-env/key-placeholder.ts';
import { UNKNOWN } from '../../core/call/call.ts';
import { type LabelSet, NAMESPACE_NAME_LABEL } from '../../core/policy/value/selector.ts';
import { type CapturePlan, captureAdditions, nativeVariables, planCapture, withHooks } from './capture.ts';
import {
  governedVariables,
  SIDECAR_ORIGIN,
  type SidecarTarget,
  setVariables,
} from './container-environment.ts';
import { forwardProxyVariables } from './forward-proxy.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import { type ProviderRoute, type RoutedContainer, takeKeys } from './key-custody.ts';
import { type NamespaceBounds, NO_BOUNDS } from './namespace-bounds.ts';
import {
  isServerOf,
  namedVariables,
  type OwnVariable,
  type OwnVariables,
  ownAddress,
  ownAwsKeys,
  ownProxy,
} from './own-variables.ts';
import type { Container, EnvVariable, Pod, PodOwner } from './pod.ts';
import { POD_KEYS, type ReadPodKeys, readPodKey, readPodKeys, settingVariables } from './pod-keys.ts';
import { takeCas } from './private-cas.ts';
import { joinAdditions, NO_ADDITIONS } from './sidecar-additions.ts';
import { SIDECAR, sidecarContainer, sidecarVolumes, webhookVariables } from './sidecar-container.ts';
import { fitSidecar } from './sidecar-resources.ts';

/** The pod annotation that lists which calls bypass the sidecar, and why. The status of policies reports it. */
export const UNGOVERNED = 'flyball.dev/ungoverned';

/** Lists the volumes that do not keep the cluster autoscaler from evicting the pod. */
const EVICTABLE = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';

/** The namespace in which a pod is created. */
export type InjectionPlace = {
  readonly namespace: string;
  readonly namespaceLabels: LabelSet;
  /** Undefined if there is no cluster to read them from. */
  readonly bounds?: NamespaceBounds | undefined;
};

/** The result for one pod. Each warning is one sentence for the user who creates the pod. */
export type Injection =
  | {
      readonly kind: 'injected';
      readonly patch: readonly JsonPatchOperation[];
      readonly warnings: readonly string[];
    }
  /** The pod stays as it is. */
  | { readonly kind: 'skipped'; readonly reason: string; readonly warnings: readonly string[] }
  /** The pod is rejected. `problem` says what is wrong, and how to fix it. */
  | { readonly kind: 'refused'; readonly problem: string };

/** Kubernetes names may be longer than agent names. */
const MAX_LENGTH = 63;

/** The template hash labels of Deployments and of Argo Rollouts. */
const HASH_LABELS = ['pod-template-hash', 'rollouts-pod-template-hash'];

/** Decides about one pod. The patch keeps all of the pod's fields, and a pod that has a sidecar is skipped. */
export function injectSidecar(pod: Pod, place: InjectionPlace, settings: InjectionSettings): Injection {
  const podKeys = readPodKeys(pod);
  if (podKeys.kind === 'invalid') return { kind: 'refused', problem: podKeys.problem };
  const requested = isRequested(podKeys.values, place);
  if (requested.kind === 'invalid') return { kind: 'refused', problem: requested.problem };
  if (!requested.value)
    return { kind: 'skipped', reason: 'no label or annotation asks for it', warnings: [] };
  return (
    findObstacle(pod, place) ??
    findDisguise(pod, podKeys.values.upstreams, settings.providers) ??
    findUnknownProvider(
      podKeys.values.providerKeys,
      providersBeside(settings.providers, podKeys.values.upstreams),
    ) ??
    inject(pod, place, settings, podKeys)
  );
}

type ValidPodKeys = Extract<ReadPodKeys, { kind: 'valid' }>;

/** Whether a sidecar is requested. The pod's label or annotation decides; without one, the label of its namespace. */
function isRequested(
  { injectLabel, inject }: ValidPodKeys['values'],
  { namespace, namespaceLabels }: InjectionPlace,
):
  | { readonly kind: 'valid'; readonly value: boolean }
  | { readonly kind: 'invalid'; readonly problem: string } {
  if (injectLabel !== undefined || inject !== undefined)
    return { kind: 'valid', value: injectLabel !== 'disabled' && inject !== false };
  const label = readPodKey(POD_KEYS.injectLabel, namespaceLabels);
  if (label?.kind === 'invalid')
    return { kind: 'invalid', problem: `the namespace ${namespace}: ${label.problem}` };
  return { kind: 'valid', value: label?.value === 'enabled' };
}

/** Finds a reason why the pod cannot get the requested sidecar. */
function findObstacle({ metadata, spec }: Pod, { namespace }: InjectionPlace): Injection | undefined {
  const skipped = (reason: string, warnings = [`no sidecar: ${reason}`]): Injection => ({
    kind: 'skipped',
    reason,
    warnings,
  });
  if (spec.initContainers?.some(({ name, restartPolicy }) => name === SIDECAR && restartPolicy === 'Always'))
    return skipped('the pod has one already', []);
  if ([...(spec.initContainers ?? []), ...spec.containers].some(({ name }) => name === SIDECAR))
    return { kind: 'refused', problem: `a container is called ${SIDECAR}, as the sidecar is: rename it` };
  if (namespace === 'kube-system') return skipped('pods of kube-system are left alone');
  if (metadata?.annotations?.['kubernetes.io/config.mirror'] !== undefined)
    return skipped('a static pod is made by its node, and only shown here');
  if (spec.hostNetwork === true)
    return skipped('with hostNetwork its ports would be those of the node; leave hostNetwork out');
  return spec.os?.name === 'windows' ? skipped('there is none for Windows') : undefined;
}

/** Rejects upstreams with which the sidecar would not start, before the pod exists. */
function findDisguise(
  { metadata }: Pod,
  upstreams: NamedUpstreams = new Map(),
  providers: readonly ProviderAddress[],
): Injection | undefined {
  const problem = [...upstreams]
    .map(([name, url]) => upstreamProblem(providers, name, url))
    .find((each) => each !== undefined);
  if (problem === undefined) return undefined;
  const { key } = POD_KEYS.upstreams;
  const value = JSON.stringify(metadata?.annotations?.[key]);
  return { kind: 'refused', problem: `the annotation ${key}: the value ${value} cannot be used: ${problem}` };
}

function findUnknownProvider(
  keys: ReadonlyMap<string, unknown> = new Map(),
  providers: readonly ProviderAddress[],
): Injection | undefined {
  const names = providers.flatMap(({ name, keyVariable }) => (keyVariable === undefined ? [] : name));
  if ([...keys.keys()].every((name) => names.includes(name))) return undefined;
  const problem = `the annotation ${POD_KEYS.providerKeys.key} names an unknown provider; write one of ${names.join(', ')}`;
  return { kind: 'refused', problem };
}

function inject(
  pod: Pod,
  place: InjectionPlace,
  settings: InjectionSettings,
  podKeys: ValidPodKeys,
): Injection {
  const { spec, metadata } = pod;
  const agent = podKeys.values.agent ?? agentNameOf(pod);
  const { capture: mode = settings.capture, cpuLimit = settings.cpuLimit, upstreamCa } = podKeys.values;
  const capture = planCapture(mode, spec.volumes ?? [], upstreamCa !== undefined);
  const originals = new ContainerVariables();
  const { led, additions } = patchContainers(
    pod,
    providersBeside(settings.providers, podKeys.values.upstreams),
    { ...podKeys.values, agent, capture },
    originals,
  );
  const resources = fitSidecar(spec, { ...settings, cpuLimit }, place.bounds ?? NO_BOUNDS);
  if (resources.kind === 'no-room')
    return { kind: 'refused', problem: `${resources.problem}: ${resources.fix}` };
  const volumes = sidecarVolumes((spec.volumes ?? []).map(({ name }) => name));
  const sidecar = sidecarContainer(settings, volumes, [
    ...podVariables(pod, place, agent),
    ...webhookVariables(podKeys.values.taskWebhooks),
    ...settingVariables(pod),
    ...additions.env,
    ...originals.variables,
  ]);
  const volumeMounts = [...sidecar.volumeMounts, ...additions.mounts];
  const ungoverned = led.flatMap((each) => each.ungoverned);
  const evictable = [metadata?.annotations?.[EVICTABLE], volumes.state.name, capture?.volume]
    .filter(Boolean)
    .join(',');
  return {
    kind: 'injected',
    patch: [
      ...annotate(pod, {
        ...(ungoverned.length > 0 && { [UNGOVERNED]: ungoverned.join('; ') }),
        [EVICTABLE]: evictable,
      }),
      ...led.flatMap(({ patch }) => patch),
      ...resources.patch,
      ...putFirst('volumes', spec.volumes, [volumes.identity, volumes.state, ...additions.volumes]),
      ...putFirst('initContainers', spec.initContainers, [
        { ...sidecar, volumeMounts, resources: resources.sidecar },
      ]),
    ],
    warnings: [
      ...podKeys.warnings,
      ...ungoverned,
      ...led.flatMap(({ warnings }) => warnings),
      ...additions.warnings,
      ...(spec.shareProcessNamespace === true || spec.hostPID === true ? [SHARED_PROCESSES] : []),
    ],
  };
}

/** Tells the sidecar whose calls it governs, and where they go. */
function podVariables({ metadata }: Pod, { namespaceLabels }: InjectionPlace, agent: string): EnvVariable[] {
  const { [NAMESPACE_NAME_LABEL]: _, ...otherLabels } = namespaceLabels;
  const upstreams = metadata?.annotations?.[POD_KEYS.upstreams.key];
  return [
    { name: 'FLYBALL_AGENT', value: agent },
    { name: 'FLYBALL_AGENTS', value: agent },
    ...labelVariable('FLYBALL_LABELS', metadata?.labels ?? {}),
    ...labelVariable('FLYBALL_NAMESPACE_LABELS', otherLabels),
    ...(upstreams === undefined ? [] : [{ name: 'FLYBALL_UPSTREAMS', value: upstreams }]),
  ];
}

/** What the pod's keys say, with the defaults that every container needs. */
type PodChoices = Omit<ValidPodKeys['values'], 'capture'> & {
  readonly agent: string;
  readonly capture: CapturePlan | undefined;
};

/** The patch of each container, and the keys and CAs that the sidecar takes over from the containers. */
function patchContainers(
  { spec }: Pod,
  providers: readonly ProviderAddress[],
  podKeys: PodChoices,
  originals: ContainerVariables,
) {
  const { capture } = podKeys;
  const route = ({ path, container }: ContainerPlace) => ({
    path,
    container,
    ...routeProviders(container, usedBy(container, providers, podKeys), podKeys, originals),
  });
  const inits = placesOf('initContainers', spec.initContainers ?? []).map(route);
  const containers = [...placesOf('containers', spec.containers).map(route), ...inits];
  const volumes = spec.volumes ?? [];
  const keys = takeKeys({ entries: podKeys.providerKeys ?? new Map(), providers, containers, volumes });
  const cas = takeCas(
    containers.map(({ container }) => container),
    volumes,
    podKeys.upstreamCa,
    capture !== undefined,
  );
  const led = containers.map((routed) => {
    const { path, container, addresses, warnings } = routed;
    const governed = governedVariables(container, providers, {
      agent: podKeys.agent,
      addresses,
      named: podKeys.upstreams,
    });
    const proxied = podKeys.forwardProxy ? forwardProxyVariables(container, governed.variables) : undefined;
    const placeholders = keys.placeholdersOf(routed).map((name) => [name, KEY_PLACEHOLDER] as const);
    const native = capture && nativeVariables(container, governed.variables, capture);
    const variables = [governed, proxied, native].flatMap((each) => [...(each?.variables ?? [])]);
    const patch = setVariables(path, container, new Map([...variables, ...placeholders]));
    return {
      patch: capture ? withHooks(path, container, capture, patch) : patch,
      ungoverned: [...warnings, ...[proxied, native].flatMap((each) => each?.warnings ?? [])],
      warnings: [...governed.warnings, ...describeUnnamedAws(container, providers, podKeys)],
    };
  });
  return { led, additions: joinAdditions(keys, cas, capture ? captureAdditions(capture) : NO_ADDITIONS) };
}

const SHARED_PROCESSES =
  'containers that see the processes of the sidecar can read its token and stop it; leave shareProcessNamespace and hostPID out';

/** Sets annotations of the pod. */
function annotate({ metadata }: Pod, annotations: LabelSet): JsonPatchOperation[] {
  if (metadata == null) return [{ op: 'add', path: pointer('metadata'), value: { annotations } }];
  if (metadata.annotations == null)
    return [{ op: 'add', path: pointer('metadata', 'annotations'), value: annotations }];
  return Object.entries(annotations).map(([key, value]) => ({
    op: 'add',
    path: pointer('metadata', 'annotations', key),
    value,
  }));
}

type ContainerPlace = { readonly path: readonly (string | number)[]; readonly container: Container };

function placesOf(list: string, containers: readonly Container[]): ContainerPlace[] {
  return containers.map((container, position) => ({ path: ['spec', list, position], container }));
}

/** The standard providers, and the optional ones that the container or an annotation names. */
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

/** Warns of a container that shows that it uses Bedrock, but none of whose endpoints there is overridden. */
function describeUnnamedAws(
  container: Container,
  providers: readonly ProviderAddress[],
  podKeys: PodChoices,
): string[] {
  const signed = providers.filter(({ isSigned }) => isSigned);
  if (podKeys.capture !== undefined || usedBy(container, signed, podKeys).length > 0) return [];
  const { name } = signed.find((provider) => isUsed(provider, namedVariables(container))) ?? {};
  const fix = `say where they go in the annotation ${POD_KEYS.upstreams.key}: ${name}=${name}+URL`;
  return name === undefined
    ? []
    : [`${notGoverned(container, name)} its endpoint or credentials are not certain; ${fix}`];
}

/** Chooses for each provider the sidecar address that forwards to the container's original base URL. */
function routeProviders(
  container: Container,
  known: readonly ProviderAddress[],
  { upstreams, capture }: Pick<PodChoices, 'upstreams' | 'capture'>,
  originals: ContainerVariables,
): Pick<SidecarTarget, 'addresses'> &
  Pick<RoutedContainer, 'routes'> & { readonly warnings: readonly string[] } {
  const proxy = ownProxy(container);
  if (proxy.kind === 'unknown')
    return {
      addresses: {},
      routes: {},
      warnings: [`${notGoverned(container)} ${proxy.problem}; take it whole from a Secret`],
    };
  const providers = known.map((provider) => {
    const isAnnotated = upstreams?.has(provider.name) === true;
    const own: OwnVariables = isAnnotated
      ? { kind: 'known', variables: [] }
      : ownAddress(container, provider, SIDECAR_ORIGIN);
    return { provider: provider.name, own, api: provider.usedIfSet === undefined ? '' : `${provider.name}+` };
  });
  const variables = providers.flatMap(({ own }) => (own.kind === 'known' ? own.variables : []));
  const awsKeys = mayCallAws(known, capture) ? ownAwsKeys(container) : [];
  const all = [...variables, ...proxy.variables, ...awsKeys];
  const number = all.length === 0 ? 0 : originals.numberOf(all);
  const addresses: Record<string, string> = {};
  const routes: Record<string, ProviderRoute> = {};
  const warnings: string[] = [];
  for (const { provider, own, api } of providers) {
    const usual = { address: provider, baseUrl: '' };
    if (own.kind === 'known') {
      const further = { address: addressOf(provider, number), baseUrl: JSON.stringify(own.variables) };
      routes[provider] = own.variables.length === 0 ? usual : further;
      addresses[provider] = routes[provider].address;
    } else if (own.problem === undefined) routes[provider] = usual;
    else {
      const fix = `say where they go in the annotation ${POD_KEYS.upstreams.key} of the pod: ${provider}=${api}URL`;
      warnings.push(`${notGoverned(container, provider)} ${own.problem}; ${fix}`);
    }
  }
  return { addresses, routes, warnings };
}

/** A captured call to Bedrock needs no endpoint in the container's variables. */
function mayCallAws(used: readonly ProviderAddress[], capture: CapturePlan | undefined): boolean {
  return capture !== undefined || used.some(({ isSigned }) => isSigned);
}

function notGoverned({ name }: Container, target = 'any provider'): string {
  return `calls of the container ${name} to ${target} are not governed, because`;
}

/** Formats labels for the sidecar, sorted. No variable if there are no labels. */
function labelVariable(name: string, labels: LabelSet): EnvVariable[] {
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  return pairs.length === 0 ? [] : [{ name, value: pairs.sort().join(',') }];
}

function putFirst(
  list: 'volumes' | 'initContainers',
  present: readonly unknown[] | null | undefined,
  values: readonly unknown[],
): JsonPatchOperation[] {
  if (present == null) return [{ op: 'add', path: pointer('spec', list), value: values }];
  return values.toReversed().map((value) => ({ op: 'add', path: pointer('spec', list, 0), value }));
}

/** The name of the pod's workload, or of the pod itself if it has none. */
export function agentNameOf({ metadata }: Pod): string {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller === true);
  const name =
    owner === undefined
      ? (metadata?.name ?? metadata?.generateName)
      : workloadOf(owner, metadata?.labels ?? {});
  return (name ?? UNKNOWN).slice(0, MAX_LENGTH).replace(/[-.]+$/, '');
}

/** Strips generated suffixes: the template hash from a ReplicaSet, and the scheduled minute from a CronJob's Job. */
function workloadOf({ kind, name }: PodOwner, labels: LabelSet): string {
  const hash = HASH_LABELS.flatMap((key) => labels[key] ?? []).find((each) => name.endsWith(`-${each}`));
  if (kind === 'ReplicaSet' && hash !== undefined) return name.slice(0, -hash.length - 1);
  return kind === 'Job' ? name.replace(/-\d{8}$/, '') : name;
}

/** The original variables of containers. Containers with equal variables share a number. */
class ContainerVariables {
  readonly #containers: (readonly OwnVariable[])[] = [];

  /** The number of a container with these variables, from 1. */
  numberOf(variables: readonly OwnVariable[]): number {
    const known = this.#containers.findIndex((each) => JSON.stringify(each) === JSON.stringify(variables));
    return known < 0 ? this.#containers.push(variables) : known + 1;
  }

  /** The same variables, renamed for the sidecar's environment. */
  get variables(): EnvVariable[] {
    if (this.#containers.length === 0) return [];
    const renamed = this.#containers.flatMap((variables, index) =>
      variables.flatMap(([name, definitions]) =>
        definitions.map((definition, source) => ({
          name: containerVariable(index + 1, name, source + 1),
          ...definition,
        })),
      ),
    );
    return [{ name: 'FLYBALL_CONTAINERS', value: String(this.#containers.length) }, ...renamed];
  }
}
