// Routes containers that another webhook adds after injection through the sidecar. In that case the API server calls
// Flyball's webhook again. Earlier decisions are read from the injected sidecar, so existing containers keep their
// addresses and keys.

import { providersBeside } from '../../lib/agent-env/base-urls.ts';
import { POD_HOOK_FOLDER } from '../../lib/agent-env/capture-variables.ts';
import type { CapturePlan } from './capture.ts';
import { type ContainerPatches, ContainerVariables, patchContainers, placesOf } from './container-patches.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import { shareKeys } from './key-custody.ts';
import { namedVariables } from './own-variables.ts';
import type { Container, EnvVariable, Pod, VolumeMount } from './pod.ts';
import type { PodKeyValues } from './pod-keys.ts';
import { mountCas } from './private-cas.ts';

/**
 * Matches service mesh containers, which are skipped. The sidecar's traffic passes through the mesh proxy, so the proxy
 * could never start if it depended on the sidecar.
 */
const MESH_CONTAINER = /^(?:istio|linkerd|kuma|consul)-/;

/**
 * Patches the containers that were added after injection. `position` is the sidecar's index among the init containers.
 * Returns undefined if no container needs a patch. Also returns undefined for a manually added sidecar, because the
 * pod's author has then chosen which containers use it.
 */
export function patchLateContainers(
  { spec }: Pod,
  position: number,
  podKeys: PodKeyValues,
  settings: Pick<InjectionSettings, 'providers' | 'capture'>,
): ContainerPatches | undefined {
  // Init containers that precede the sidecar run before it is listening.
  const [sidecar, ...inits] = placesOf('initContainers', spec.initContainers ?? []).slice(position);
  const places = [...placesOf('containers', spec.containers), ...inits].filter(({ container }) =>
    isLate(container),
  );
  if (sidecar === undefined || places.length === 0) return undefined;
  const own = namedVariables(sidecar.container);
  const agent = injectedAgentOf(sidecar.container);
  if (agent === undefined) return undefined;
  const providers = providersBeside(settings.providers, podKeys.upstreams);
  const hasNamedCas = podKeys.upstreamCa !== undefined;
  const capture = captureOf(sidecar.container, hasNamedCas);
  const choices = {
    ...podKeys,
    agent,
    providers,
    capture,
    isCaptureOff: (podKeys.capture ?? settings.capture) === 'off',
    forwardProxy: own.FLYBALL_FORWARD_PROXY === 'true',
  };
  const request = { entries: podKeys.providerKeys ?? new Map(), providers, volumes: spec.volumes ?? [] };
  const originals = new ContainerVariables(sidecar.container.env ?? []);
  const { keys, patch, problems, ungoverned, warnings } = patchContainers(
    places,
    choices,
    originals,
    (containers) => shareKeys({ ...request, containers }, own.FLYBALL_PROVIDER_KEYS ?? ''),
  );
  const cas = mountCas(
    places.map(({ container }) => container),
    request.volumes,
    undefined,
    capture !== undefined,
  );
  const env = [...originals.variables, ...cas.env.map((variable) => withPaths(variable, own[variable.name]))];
  return {
    patch: [...patch, ...extendSidecar(sidecar.container, sidecar.path, env, cas.mounts)],
    problems,
    ungoverned,
    warnings: [...warnings, ...keys.warnings, ...(hasNamedCas ? [] : cas.warnings)],
  };
}

/** The agent of a sidecar that injection has added; undefined for a sidecar that was added by hand. */
export function injectedAgentOf(sidecar: Container): string | undefined {
  const { FLYBALL_AGENT: agent, FLYBALL_AGENTS, FLYBALL_POD_STATE } = namedVariables(sidecar);
  return agent && FLYBALL_AGENTS === agent && FLYBALL_POD_STATE !== undefined ? agent : undefined;
}

/**
 * Whether a container was added after injection. Injection always sets FLYBALL_GRPC, even in containers that it cannot
 * otherwise change.
 */
function isLate({ name, env }: Container): boolean {
  return !MESH_CONTAINER.test(name) && !env?.some((variable) => variable.name === 'FLYBALL_GRPC');
}

function captureOf(sidecar: Container, hasNamedCas: boolean): CapturePlan | undefined {
  const mode = namedVariables(sidecar).FLYBALL_POD_CAPTURE;
  const volume = sidecar.volumeMounts?.find(({ mountPath }) => mountPath === POD_HOOK_FOLDER)?.name;
  return volume !== undefined && (mode === 'auto' || mode === 'hooks' || mode === 'all')
    ? { mode, volume, hasNamedCas }
    : undefined;
}

/** Joins two lists of paths. */
function withPaths({ name, value = '' }: EnvVariable, earlier: string | undefined): EnvVariable {
  return { name, value: [...new Set([...(earlier?.split(':') ?? []), ...value.split(':')])].join(':') };
}

/**
 * Adds variables and mounts to the sidecar. Avoids duplicates, because flyball.dev/enforce and the API server would
 * reject them.
 */
function extendSidecar(
  sidecar: Container,
  path: readonly (string | number)[],
  env: readonly EnvVariable[],
  mounts: readonly VolumeMount[],
): JsonPatchOperation[] {
  const variables = (sidecar.env ?? []).filter(({ name }) => !env.some((each) => each.name === name));
  const present = sidecar.volumeMounts ?? [];
  const added = mounts.filter(({ mountPath }) => !present.some((each) => each.mountPath === mountPath));
  return [
    { op: 'add', path: pointer(...path, 'env'), value: [...variables, ...env] },
    { op: 'add', path: pointer(...path, 'volumeMounts'), value: [...present, ...added] },
  ];
}
