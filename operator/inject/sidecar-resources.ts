// Fits the sidecar's CPU and memory to its pod and namespace, staying as close as possible to the configured values.
// Adding the sidecar never makes the API server reject a pod, and a Guaranteed pod stays Guaranteed. See
// docs/kubernetes/sidecars.md#cpu-and-memory-of-sidecars for the rules.

import type { InjectionSettings } from './injection-settings.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import {
  type NamespaceBounds,
  QUOTA_NAMES,
  type RangeAmount,
  rangeAmounts,
  scopesOf,
} from './namespace-bounds.ts';
import type { PodSpec, Resources } from './pod.ts';
import { amountsOf, type PodAmounts, qosClassOf, type ResourceAmounts } from './pod-resources.ts';
import { type ComputeResource, MIB, readAmount, writeAmount } from './quantity.ts';

export type WantedResources = Pick<InjectionSettings, 'cpu' | 'cpuLimit' | 'memory' | 'memoryLimit'>;

/** Describes a LimitRange that leaves no room for a sidecar. `problem` is a single clause, and `fix` is a command. */
export type NoRoom = {
  readonly kind: 'no-room';
  readonly limitRange: string;
  readonly problem: string;
  readonly fix: string;
};

export type SidecarResources =
  | {
      readonly kind: 'fitted';
      readonly sidecar: Resources;
      /** The patch of `spec.resources`, if the pod has that field. */
      readonly patch: readonly (JsonPatchOperation & { readonly value: Resources })[];
    }
  | NoRoom;

/** Below these limits, a sidecar runs out of memory under load, or takes minutes to start. */
const LEAST_LIMIT = { cpu: 50, memory: 128 * MIB } as const;

/** The range of a derived CPU limit. One thread serves all calls, so more than one core is of no use. */
const LOW_CPU_LIMIT = 250;
const HIGH_CPU_LIMIT = 1_000;

export function fitSidecar(
  spec: PodSpec,
  wanted: WantedResources,
  bounds: NamespaceBounds,
): SidecarResources {
  const qosClass = qosClassOf(spec, bounds);
  if (qosClass === 'BestEffort' && sparesBestEffort(bounds))
    return { kind: 'fitted', sidecar: {}, patch: [] };
  const fitOne = (resource: ComputeResource): Fitted | NoRoom => {
    const pod = amountsOf(spec, resource, bounds);
    const situation = { resource, pod, bounds, isGuaranteed: qosClass === 'Guaranteed' };
    return fitResource(resource === 'cpu' ? wantedCpu(wanted, situation) : wantedMemory(wanted), situation);
  };
  const [cpu, memory] = [fitOne('cpu'), fitOne('memory')];
  if (cpu.kind === 'no-room') return cpu;
  if (memory.kind === 'no-room') return memory;
  const sidecar = write(cpu.sidecar, memory.sidecar);
  if (spec.resources == null) return { kind: 'fitted', sidecar, patch: [] };
  const value = write(cpu.podLevel, memory.podLevel, spec.resources);
  return { kind: 'fitted', sidecar, patch: [{ op: 'replace', path: pointer('spec', 'resources'), value }] };
}

/**
 * Whether a quota exempts BestEffort pods. A resource request on the sidecar would make the pod subject to that quota.
 * The quota would then reject the pod, because its other containers have no requests.
 */
function sparesBestEffort({ resourceQuotas }: NamespaceBounds): boolean {
  return resourceQuotas.some(
    (quota) =>
      scopesOf(quota).some(({ scopeName }) => scopeName === 'NotBestEffort') &&
      Object.keys(QUOTA_NAMES).some((name) => quota.spec.hard?.[name] !== undefined),
  );
}

type FitContext = {
  readonly resource: ComputeResource;
  readonly pod: PodAmounts;
  readonly bounds: NamespaceBounds;
  readonly isGuaranteed: boolean;
};

type SidecarAmounts = ResourceAmounts & { readonly request: number };
type Fitted = {
  readonly kind: 'fitted';
  readonly sidecar: SidecarAmounts;
  readonly podLevel: ResourceAmounts;
};

function wantedMemory({ memory, memoryLimit }: WantedResources): SidecarAmounts {
  return { request: readAmount('memory', memory) ?? 0, limit: readAmount('memory', memoryLimit) };
}

/**
 * Returns the sidecar's preferred CPU. If all containers have a CPU limit, the sidecar gets one too, because a quota,
 * LimitRange or policy engine may require it.
 */
function wantedCpu({ cpu, cpuLimit }: WantedResources, { pod, isGuaranteed }: FitContext): SidecarAmounts {
  const request = readAmount('cpu', cpu) ?? 0;
  if (cpuLimit !== undefined) return { request, limit: readAmount('cpu', cpuLimit) };
  const limits = pod.containers.flatMap(({ limit }) => limit ?? []);
  if (limits.length < pod.containers.length) return { request, limit: undefined };
  // The limit of a Guaranteed pod is reserved on its node.
  const likeTheAgent = isGuaranteed ? 0 : Math.min(Math.max(...limits), HIGH_CPU_LIMIT);
  return { request, limit: Math.max(request, LOW_CPU_LIMIT, likeTheAgent) };
}

/** The strictest LimitRange values for containers, or for pods. */
function rangeOf({ bounds, resource }: FitContext, type: 'Container' | 'Pod') {
  const [maxAt] = rangeAmounts(bounds, type, 'max', resource);
  const [ratio] = rangeAmounts(bounds, type, 'maxLimitRequestRatio', resource);
  return {
    min: rangeAmounts(bounds, type, 'min', resource).at(-1)?.amount ?? 0,
    max: maxAt?.amount ?? Infinity,
    maxAt,
    leastRequest: (limit = 0): number =>
      ratio === undefined ? 0 : leastRequest(resource, limit, ratio.amount),
  };
}

/**
 * Returns the smallest request that satisfies a limit-to-request ratio. The API server divides in floating point, so an
 * exact ratio may come out slightly too high.
 */
function leastRequest(resource: ComputeResource, limit: number, ratioThousandths: number): number {
  const step = resource === 'cpu' ? 1 : MIB;
  const request = Math.ceil((limit * 1_000) / ratioThousandths / step) * step;
  return Math.min(limit, (limit / request) * 1_000 > ratioThousandths ? request + step : request);
}

function fitResource(wanted: SidecarAmounts, situation: FitContext): Fitted | NoRoom {
  const { resource, pod } = situation;
  const [each, whole] = [rangeOf(situation, 'Container'), rangeOf(situation, 'Pod')];
  const used = Math.max(pod.total.request, pod.total.limit);
  // The pod is rejected even without the sidecar, and the API server reports why.
  if (used > whole.max) return { kind: 'fitted', sidecar: wanted, podLevel: pod.podLevel };
  const { limit: wantedLimit = 0 } = wanted;
  const leastLimit = Math.min(LEAST_LIMIT[resource], wantedLimit);
  if (each.maxAt !== undefined && each.max < leastLimit) return noRoom(resource, each.maxAt, wantedLimit);
  const limit = fitLimit(wanted, situation);
  const demanded = Math.max(each.min, each.leastRequest(limit));
  const alone = { request: Math.min(Math.max(wanted.request, demanded), limit ?? Infinity), limit };
  const podLevel = growPod(alone, situation);
  const request = fitRequest(alone, podLevel, situation);
  if (whole.maxAt !== undefined && (request < demanded || (limit ?? Infinity) < leastLimit))
    return noRoom(resource, whole.maxAt, used + Math.max(wantedLimit, wanted.request, each.min));
  return { kind: 'fitted', sidecar: { request, limit }, podLevel };
}

/** Adjusts the sidecar's request so that it meets the pod-level constraints as well as the container-level ones. */
function fitRequest(
  { request, limit }: SidecarAmounts,
  podLevel: ResourceAmounts,
  situation: FitContext,
): number {
  const { sum } = situation.pod;
  const whole = rangeOf(situation, 'Pod');
  if (podLevel.request !== undefined) return Math.max(0, Math.min(request, podLevel.request - sum.request));
  const forRatio = whole.leastRequest(sum.limit + (limit ?? 0)) - sum.request;
  const raised = situation.isGuaranteed ? Infinity : Math.max(request, forRatio);
  return Math.min(raised, limit ?? request, whole.max - sum.request);
}

function fitLimit({ limit }: SidecarAmounts, situation: FitContext): number | undefined {
  if (limit === undefined) return undefined;
  const { podLevel, sum } = situation.pod;
  const [each, whole] = [rangeOf(situation, 'Container'), rangeOf(situation, 'Pod')];
  // With a pod-level limit, container limits are not summed.
  const others = podLevel.limit === undefined ? sum.limit : 0;
  const forPod = podLevel.limit === undefined ? whole.min - others : 0;
  return Math.min(Math.max(limit, each.min, forPod), each.max, whole.max - others);
}

/**
 * Adds the sidecar's resources to the pod-level resources, as far as the constraints allow. If that is not enough, the
 * agent and the sidecar share what the pod has.
 */
function growPod({ request, limit }: SidecarAmounts, situation: FitContext): ResourceAmounts {
  const { podLevel, sum } = situation.pod;
  const whole = rangeOf(situation, 'Pod');
  const grow = (own: number, more: number, max: number): number => Math.max(own, Math.min(own + more, max));
  const podLimit =
    podLevel.limit === undefined ? undefined : grow(podLevel.limit, limit ?? request, whole.max);
  if (podLevel.request === undefined) return { request: undefined, limit: podLimit };
  if (situation.isGuaranteed) return { request: podLimit, limit: podLimit };
  const forRatio = whole.leastRequest(podLimit ?? sum.limit + (limit ?? 0)) - podLevel.request;
  return {
    request: grow(podLevel.request, Math.max(request, forRatio), podLimit ?? whole.max),
    limit: podLimit,
  };
}

function noRoom(resource: ComputeResource, { amount, range, position }: RangeAmount, enough: number): NoRoom {
  const { name, namespace } = range.metadata;
  const each = range.spec.limits?.[position]?.type.toLowerCase();
  const path = `/spec/limits/${position}/max/${resource}`;
  const patch = JSON.stringify([{ op: 'replace', path, value: writeAmount(resource, enough) }]);
  return {
    kind: 'no-room',
    limitRange: name,
    problem: `the LimitRange ${name} caps ${resource} at ${writeAmount(resource, amount)} per ${each}, which leaves too little for the sidecar`,
    fix: `kubectl patch limitrange ${name} -n ${namespace} --type json -p '${patch}'`,
  };
}

/** Builds a `resources` field from these amounts, preserving the other fields of `given`. */
function write(cpu: ResourceAmounts, memory: ResourceAmounts, given: Resources = {}): Resources {
  const quantities = (side: keyof ResourceAmounts, others: Resources['limits']) => ({
    ...others,
    ...(cpu[side] !== undefined && { cpu: writeAmount('cpu', cpu[side]) }),
    ...(memory[side] !== undefined && { memory: writeAmount('memory', memory[side]) }),
  });
  const both = { requests: quantities('request', given.requests), limits: quantities('limit', given.limits) };
  const stated = Object.entries(both).filter(([, each]) => Object.keys(each).length > 0);
  return { ...given, ...Object.fromEntries(stated) };
}
