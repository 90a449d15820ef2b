// Injects the sidecar: takes a pod, and returns a JSON patch.

import type { AgentNames } from '../../core/call/agent-names.ts';
import { type LabelSet, NAMESPACE_NAME_LABEL } from '../../core/policy/value/selector.ts';
import {
  type NamedUpstreams,
  type ProviderAddress,
  providersBeside,
  upstreamProblem,
} from '../../lib/agent-env/base-urls.ts';
import { isInWarmPool } from '../../lib/agent-env/warm-pool.ts';
import { agentNamesOf, isRunName } from './agent-name.ts';
import { captureAdditions, isCapturedByDefault, planCapture } from './capture.ts';
import { ContainerVariables, type PodChoices, patchContainers, placesOf } from './container-patches.ts';
import { warnOfGateway } from './gateway-caller.ts';
import { warnOfIgnoredKeys } from './ignored-keys.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import { findKeyProblem, mountKeys } from './key-custody.ts';
import { patchLateContainers } from './late-containers.ts';
import { type NamespaceBounds, NO_BOUNDS } from './namespace-bounds.ts';
import { containersOf, type EnvVariable, type Pod } from './pod.ts';
import {
  annotationKeysOf,
  INJECTED_WITH,
  POD_KEYS,
  type PodKeyValues,
  type ReadPodKeys,
  readPodKey,
  readPodKeys,
  settingVariables,
} from './pod-keys.ts';
import { mountCas } from './private-cas.ts';
import { joinAdditions, NO_ADDITIONS } from './sidecar-additions.ts';
import {
  findSidecar,
  SIDECAR,
  sidecarContainer,
  sidecarVolumes,
  webhookVariables,
} from './sidecar-container.ts';
import { fitSidecar } from './sidecar-resources.ts';
import { chooseSidecarUid, type UidRange } from './sidecar-uid.ts';

/** The pod annotation that lists which calls bypass the sidecar, and why. The status of policies reports it. */
export const UNGOVERNED = 'flyball.dev/ungoverned';

/**
 * The annotation that lists the volumes for the cluster autoscaler to ignore when it decides whether to evict the pod.
 */
export const EVICTABLE = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';

/** The namespace in which a pod is created. */
export type InjectionPlace = {
  readonly namespace: string;
  readonly namespaceLabels: LabelSet;
  /** If true, a pod gets a sidecar unless it opts out, whatever the labels of the namespace are. */
  readonly injectsByDefault?: boolean;
  /** The namespace's LimitRanges and quotas; undefined when running without a cluster. */
  readonly bounds?: NamespaceBounds | undefined;
  /** Set only on OpenShift. */
  readonly uidRange?: UidRange | undefined;
};

/** The result for one pod. Each warning is one sentence for the user who creates the pod. */
export type Injection =
  | {
      readonly kind: 'injected';
      readonly patch: readonly JsonPatchOperation[];
      readonly warnings: readonly string[];
    }
  /** The pod is left unchanged. */
  | { readonly kind: 'skipped'; readonly reason: string; readonly warnings: readonly string[] }
  /** The pod is rejected. `problem` says what is wrong, and how to fix it. */
  | { readonly kind: 'refused'; readonly problem: string };

/**
 * Decides whether to inject the sidecar into a pod. The patch preserves all of the pod's fields and never adds a second
 * sidecar. `formerNames` replace the names that would be derived from the pod.
 */
export function injectSidecar(
  pod: Pod,
  place: InjectionPlace,
  settings: InjectionSettings,
  formerNames?: AgentNames,
): Injection {
  const podKeys = readPodKeys(pod);
  if (podKeys.kind === 'invalid') return { kind: 'refused', problem: podKeys.problem };
  const requested = isRequested(podKeys.values, place);
  if (requested.kind === 'invalid') return { kind: 'refused', problem: requested.problem };
  if (!requested.value)
    return { kind: 'skipped', reason: 'no label or annotation requests a sidecar', warnings: [] };
  return (
    completeInjection(pod, podKeys.values, settings) ??
    findObstacle(pod, place) ??
    findDisguise(pod, podKeys.values.upstreams, settings.providers) ??
    findInvalidKeys(podKeys.values, settings.providers) ??
    inject(pod, place, settings, { ...podKeys, formerNames })
  );
}

type ValidPodKeys = Extract<ReadPodKeys, { kind: 'valid' }>;

/**
 * Whether a sidecar is requested. The pod's label or annotation decides. If the pod has neither, the namespace's label
 * decides.
 */
function isRequested(
  { injectLabel, inject, gatewayCaller }: ValidPodKeys['values'],
  { namespace, namespaceLabels, injectsByDefault }: InjectionPlace,
):
  | { readonly kind: 'valid'; readonly value: boolean }
  | { readonly kind: 'invalid'; readonly problem: string } {
  if (injectLabel !== undefined || inject !== undefined)
    return { kind: 'valid', value: injectLabel !== false && inject !== false };
  // A sidecar in front of a gateway would count each call twice.
  if (gatewayCaller === 'true') return { kind: 'valid', value: false };
  if (injectsByDefault) return { kind: 'valid', value: true };
  const label = readPodKey(POD_KEYS.injectLabel, namespaceLabels);
  if (label?.kind === 'invalid')
    return { kind: 'invalid', problem: `namespace ${namespace}: ${label.problem}` };
  return { kind: 'valid', value: label?.value ?? false };
}

/** Patches containers that were added after the sidecar was injected. Returns undefined if the pod has no sidecar. */
function completeInjection(
  pod: Pod,
  podKeys: PodKeyValues,
  settings: InjectionSettings,
): Injection | undefined {
  const position = findSidecar(pod);
  const sidecar = pod.spec.initContainers?.[position];
  if (sidecar === undefined) return undefined;
  const ignored = warnOfIgnoredKeys(pod, sidecar, podKeys);
  const late =
    settings.lateContainers === 'govern' ? patchLateContainers(pod, position, podKeys, settings) : undefined;
  if (late === undefined)
    return ignored.length === 0
      ? { kind: 'skipped', reason: 'the pod already has a sidecar', warnings: [] }
      : { kind: 'injected', patch: [], warnings: ignored };
  if (late.problems.length > 0) return { kind: 'refused', problem: late.problems.join('; ') };
  const ungoverned = [pod.metadata?.annotations?.[UNGOVERNED], ...late.ungoverned].filter(Boolean).join('; ');
  return {
    kind: 'injected',
    patch: [
      ...(late.ungoverned.length > 0 ? annotate(pod, { [UNGOVERNED]: ungoverned }) : []),
      ...late.patch,
    ],
    warnings: [...late.ungoverned, ...late.warnings, ...ignored],
  };
}

/** Finds a reason why the pod cannot get the requested sidecar. Only the cluster's own pods then start without one. */
function findObstacle({ metadata, spec }: Pod, { namespace }: InjectionPlace): Injection | undefined {
  const skipped = (reason: string): Injection => ({
    kind: 'skipped',
    reason,
    warnings: [`no sidecar: ${reason}`],
  });
  const unsupported = (problem: string): Injection => ({
    kind: 'refused',
    problem: `${problem}, or label the pod ${POD_KEYS.injectLabel.key}=disabled to run it without limits`,
  });
  if (containersOf(spec).some(({ name }) => name === SIDECAR))
    return {
      kind: 'refused',
      problem: `the container name ${SIDECAR} is reserved for the sidecar: rename the container`,
    };
  if (namespace === 'kube-system') return skipped('pods in kube-system are never injected');
  if (metadata?.annotations?.['kubernetes.io/config.mirror'] !== undefined)
    return skipped('this is the mirror of a static pod, which is managed by its node');
  if (spec.hostNetwork === true)
    return unsupported("with hostNetwork, the sidecar would listen on the node's ports: remove hostNetwork");
  return spec.os?.name === 'windows'
    ? unsupported('the sidecar does not run on Windows: use a Linux pod')
    : undefined;
}

/** Rejects, at admission time, upstreams that would keep the sidecar from starting. */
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
  return { kind: 'refused', problem: `annotation ${key}: invalid value ${value}: ${problem}` };
}

function findInvalidKeys(podKeys: PodKeyValues, known: readonly ProviderAddress[]): Injection | undefined {
  const problem = findKeyProblem(podKeys, providersBeside(known, podKeys.upstreams));
  return problem === undefined ? undefined : { kind: 'refused', problem };
}

function inject(
  pod: Pod,
  place: InjectionPlace,
  settings: InjectionSettings,
  podKeys: ValidPodKeys & { readonly formerNames: AgentNames | undefined },
): Injection {
  const { spec, metadata } = pod;
  const { names, warnings } = chooseNames(pod, podKeys.values.agent, podKeys.formerNames, settings);
  const { baseUrls, cpuLimit = settings.cpuLimit, upstreamCa } = podKeys.values;
  const mode = podKeys.values.capture ?? defaultCapture(pod, podKeys.values, settings);
  if (mode === 'off' && baseUrls === 'keep') {
    const problem = `annotation ${POD_KEYS.baseUrls.key}: keep cannot be combined with ${POD_KEYS.capture.key}: off, because no call would reach the sidecar: remove one of the two`;
    return { kind: 'refused', problem };
  }
  const capture = planCapture(mode, spec, upstreamCa !== undefined);
  const originals = new ContainerVariables();
  const providers = providersBeside(settings.providers, podKeys.values.upstreams);
  const choices = { ...podKeys.values, agent: names.agent, capture, providers, isCaptureOff: mode === 'off' };
  const { problems, ungoverned, additions, ...led } = patchAllContainers(pod, choices, originals);
  if (problems.length > 0) return { kind: 'refused', problem: problems.join('; ') };
  const resources = fitSidecar(spec, { ...settings, cpuLimit }, place.bounds ?? NO_BOUNDS);
  if (resources.kind === 'no-room')
    return { kind: 'refused', problem: `${resources.problem}: ${resources.fix}` };
  const volumes = sidecarVolumes((spec.volumes ?? []).map(({ name }) => name));
  const uid = chooseSidecarUid(spec, place.uidRange, settings.uid);
  const sidecar = sidecarContainer({ ...settings, uid }, volumes, [
    ...podVariables(pod, place, names),
    ...webhookVariables(podKeys.values.taskWebhooks),
    ...settingVariables(pod),
    ...additions.env,
    ...originals.variables,
  ]);
  const volumeMounts = [...sidecar.volumeMounts, ...additions.mounts];
  const evictable = [metadata?.annotations?.[EVICTABLE], volumes.state.name, capture?.volume]
    .filter(Boolean)
    .join(',');
  return {
    kind: 'injected',
    patch: [
      ...annotate(pod, {
        ...(ungoverned.length > 0 && { [UNGOVERNED]: ungoverned.join('; ') }),
        [EVICTABLE]: evictable,
        ...poolAnnotation(pod),
      }),
      ...led.patch,
      ...resources.patch,
      ...putFirst('volumes', spec.volumes, [volumes.identity, volumes.state, ...additions.volumes]),
      ...putFirst('initContainers', spec.initContainers, [
        { ...sidecar, volumeMounts, resources: resources.sidecar },
      ]),
    ],
    warnings: [
      podKeys.warnings,
      ungoverned,
      led.warnings,
      additions.warnings,
      warnOfPod(pod),
      warnings,
    ].flat(),
  };
}

function chooseNames(
  pod: Pod,
  named: string | undefined,
  former: AgentNames | undefined,
  { agentNames }: InjectionSettings,
): { readonly names: AgentNames; readonly warnings: readonly string[] } {
  if (named !== undefined) return { names: { agent: named }, warnings: [] };
  const names = former ?? agentNamesOf(pod, agentNames);
  if (agentNames === 'per-run' || !isRunName(pod, names.agent)) return { names, warnings: [] };
  const warning = `the agent name ${names.agent} seems to change with each run, so a budget per agent would restart each time; add the annotation ${POD_KEYS.agent.key}: NAME`;
  return { names, warnings: [warning] };
}

function warnOfPod(pod: Pod): readonly string[] {
  const sharesProcesses = pod.spec.shareProcessNamespace === true || pod.spec.hostPID === true;
  return [...warnOfGateway(pod), ...(sharesProcesses ? [SHARED_PROCESSES] : [])];
}

/** A catalog provider has no base URL variable, so only a captured call can get the key that the sidecar holds. */
function defaultCapture(
  { spec }: Pod,
  { baseUrls, providerKeys, upstreams }: PodKeyValues,
  settings: InjectionSettings,
) {
  if (baseUrls === 'keep') return 'all';
  const needsHooks = settings.providers.some(
    ({ name, catalog }) => catalog && providerKeys?.has(name) && !upstreams?.has(name),
  );
  const capturesAll =
    settings.capture === 'auto' ? spec.containers.every(isCapturedByDefault) : settings.capture !== 'off';
  return needsHooks && !capturesAll ? 'hooks' : settings.capture;
}

function poolAnnotation({ metadata }: Pod): LabelSet {
  return isInWarmPool(metadata?.labels ?? {})
    ? { [INJECTED_WITH]: annotationKeysOf(metadata?.annotations ?? {}).join() }
    : {};
}

/** Returns the environment variables that configure the sidecar's agent identity and upstreams. */
function podVariables(
  { metadata }: Pod,
  { namespaceLabels }: InjectionPlace,
  { agent, alias }: AgentNames,
): EnvVariable[] {
  const { [NAMESPACE_NAME_LABEL]: _, ...otherLabels } = namespaceLabels;
  const upstreams = metadata?.annotations?.[POD_KEYS.upstreams.key];
  return [
    { name: 'FLYBALL_AGENT', value: agent },
    { name: 'FLYBALL_AGENTS', value: agent },
    ...(alias === undefined ? [] : [{ name: 'FLYBALL_AGENT_ALIAS', value: alias }]),
    ...labelVariable('FLYBALL_LABELS', metadata?.labels ?? {}),
    ...labelVariable('FLYBALL_NAMESPACE_LABELS', otherLabels),
    ...(upstreams === undefined ? [] : [{ name: 'FLYBALL_UPSTREAMS', value: upstreams }]),
  ];
}

/** Returns the patch for the containers, plus the keys and CAs that the sidecar takes over from them. */
function patchAllContainers(
  { spec }: Pod,
  choices: PodChoices & Pick<PodKeyValues, 'upstreamCa'>,
  originals: ContainerVariables,
) {
  const { capture, providers, providerKeys: entries = new Map() } = choices;
  const inits = placesOf('initContainers', spec.initContainers ?? []);
  const places = [...placesOf('containers', spec.containers), ...inits];
  const volumes = spec.volumes ?? [];
  const { keys, ...patches } = patchContainers(places, choices, originals, (containers) =>
    mountKeys({ entries, providers, containers, volumes }),
  );
  const cas = mountCas(
    places.map(({ container }) => container),
    volumes,
    choices.upstreamCa,
    capture !== undefined,
  );
  return {
    ...patches,
    additions: joinAdditions(keys, cas, capture ? captureAdditions(capture) : NO_ADDITIONS),
  };
}

const SHARED_PROCESSES =
  "containers that share the sidecar's process namespace can read its token and stop it; remove shareProcessNamespace and hostPID";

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

/** Returns a sidecar variable with the labels in sorted order, or no variable if there are no labels. */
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
