// Captures calls that ignore the base URLs, and redirects them to the sidecar
// (docs/guides/agents-and-providers.md#capture-in-a-pod). This uses environment variables in each container, and a
// volume that the sidecar populates before the containers start.
//
// A pod's variable replaces that of its image, which injection cannot see. The default mode, `auto`, therefore changes
// only the containers of known agents, and leaves them their NODE_OPTIONS, PYTHONPATH and CAs (design/adr/0074-capture.md).

import type { NamedUpstreams } from '../../lib/agent-env/base-urls.ts';
import {
  addedTrustVariables,
  bundleFile,
  CA_FOLDER,
  hookVariables,
  javaOptions,
  OWN_JAVA_OPTION,
  POD_HOOK_FOLDER,
  trustVariables,
  tunnelVariables,
} from '../../lib/agent-env/capture-variables.ts';
import { CAPTURE_PORT } from '../../lib/agent-env/ports.ts';
import type { Environment } from './container-environment.ts';
import { directHostVariables, findProxyProblem } from './forward-proxy.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import { agentsIn } from './known-agents.ts';
import { namedVariables } from './own-variables.ts';
import { type Container, containersOf, type EnvVariable, type PodSpec } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';
import { findCaProblem } from './private-cas.ts';
import type { SidecarAdditions } from './sidecar-additions.ts';
import { freeName } from './sidecar-container.ts';

/**
 * The size limit of the hook volume. Kubernetes evicts a pod that exceeds it. Five bundles of the usual root
 * certificates take 1 MiB.
 */
const FOLDER_SIZE = '64Mi';

/** The variables that load the hooks, each with its list separator. */
const SEPARATORS = { NODE_OPTIONS: ' ', PYTHONPATH: ':' } as const;

/** The file replaces git's own CAs, whereas the folder adds to them. Only the mode `auto` writes the folder. */
const GIT_CA_FILE: [string, string] = ['GIT_SSL_CAINFO', bundleFile(POD_HOOK_FOLDER, 'SSL_CERT_FILE')];
const GIT_CA_FOLDER: [string, string] = ['GIT_SSL_CAPATH', `${POD_HOOK_FOLDER}/${CA_FOLDER}`];

/** The capture configuration for one pod. */
export type CapturePlan = {
  readonly mode: Exclude<InjectionSettings['capture'], 'off'>;
  readonly volume: string;
  /** Whether an annotation supplies the CAs, for cases where the sidecar cannot find them by itself. */
  readonly hasNamedCas: boolean;
};

/** Returns the pod's capture plan, or undefined if none of its containers is captured. */
export function planCapture(
  mode: InjectionSettings['capture'],
  spec: PodSpec,
  hasNamedCas: boolean,
): CapturePlan | undefined {
  if (mode === 'off' || (mode === 'auto' && !containersOf(spec).some(isCapturedByDefault))) return undefined;
  const taken = (spec.volumes ?? []).map(({ name }) => name);
  return { mode, volume: freeName('flyball-capture', taken), hasNamedCas };
}

/** Returns the pod's plan if it applies to this container. */
export function captureIn(container: Container, plan: CapturePlan | undefined): CapturePlan | undefined {
  return plan?.mode === 'auto' && !isCapturedByDefault(container) ? undefined : plan;
}

/** Whether the container runs a known agent, and `auto` would override none of the settings that the pod gives it. */
export function isCapturedByDefault(container: Container): boolean {
  const env = namedVariables(container);
  const isFree = ([name, value]: [string, string]): boolean => (env[name] ?? value) === value;
  return (
    agentsIn(container).length > 0 &&
    findProxyProblem(container) === undefined &&
    agentTrustOf(container).every(isFree)
  );
}

/**
 * Returns the variables, mounts and volumes that the sidecar needs for capture. Only the sidecar may write to the
 * volume.
 */
export function captureAdditions({ mode, volume: name }: CapturePlan): SidecarAdditions {
  const volume = { name, emptyDir: { sizeLimit: FOLDER_SIZE } };
  return {
    env: [{ name: 'FLYBALL_POD_CAPTURE', value: mode }],
    mounts: [{ name, mountPath: POD_HOOK_FOLDER }],
    volumes: [volume],
    warnings: [],
  };
}

/**
 * Returns the capture variables for native programs. `governed` lists the other variables being added to the container.
 * Returns no variables if they would override the container's own proxy or CAs.
 */
export function nativeVariables(
  container: Container,
  governed: Environment['variables'],
  { mode, hasNamedCas }: CapturePlan,
  upstreams: NamedUpstreams | undefined,
): Environment {
  if (mode === 'hooks') return { variables: new Map(), warnings: [] };
  const proxy = [...Object.entries(tunnelVariables(CAPTURE_PORT)), ...directHostVariables(governed)];
  if (mode === 'auto') {
    const trust = [...agentTrustOf(container), ...gitTrustOf(container, upstreams, GIT_CA_FOLDER)];
    return { variables: new Map([...proxy, ...trust]), warnings: [] };
  }
  const caProblem = hasNamedCas ? undefined : findCaProblem(container);
  const problem =
    findProxyProblem(container) ??
    (caProblem && `${caProblem}; name a ConfigMap with its CAs in the annotation ${POD_KEYS.upstreamCa.key}`);
  if (problem !== undefined) {
    const warning = `in the container ${container.name} only calls from Node and Python are captured, because ${problem}`;
    return { variables: new Map(), warnings: [warning] };
  }
  const variables = new Map([
    ...proxy,
    ...trustVariables(namedVariables(container)).map(
      (name) => [name, bundleFile(POD_HOOK_FOLDER, name)] as const,
    ),
    ...gitTrustOf(container, upstreams, GIT_CA_FILE),
  ]);
  const javaProblem = findJavaProblem(container);
  if (javaProblem !== undefined)
    return {
      variables,
      warnings: [
        `in the container ${container.name} calls from Java are not captured, because ${javaProblem}`,
      ],
    };
  const options = `${namedVariables(container).JDK_JAVA_OPTIONS ?? ''} ${javaOptions(POD_HOOK_FOLDER, CAPTURE_PORT)}`;
  return { variables: variables.set('JDK_JAVA_OPTIONS', options.trim()), warnings: [] };
}

/** Returns the variables that make the container's known agents trust the sidecar's CA. */
function agentTrustOf(container: Container): [string, string][] {
  const bundle = bundleFile(POD_HOOK_FOLDER, 'SSL_CERT_FILE');
  return [
    ...Object.entries(addedTrustVariables(POD_HOOK_FOLDER)),
    ...agentsIn(container).flatMap(({ caVariable }): [string, string][] =>
      caVariable === undefined ? [] : [[caVariable, bundle]],
    ),
  ];
}

/** Debian's git ignores SSL_CERT_FILE and SSL_CERT_DIR, so it gets `variable` if it may call a captured host. */
function gitTrustOf(
  container: Container,
  upstreams: NamedUpstreams | undefined,
  variable: [string, string],
): [string, string][] {
  const hasSecureTool = [...(upstreams?.values() ?? [])].some(
    ({ protocol, api }) => protocol === 'https:' && !api,
  );
  return hasSecureTool && !(variable[0] in namedVariables(container)) ? [variable] : [];
}

/**
 * Explains why Java cannot be given the sidecar's proxy and trust store, and how to fix that. Returns undefined if
 * there is no problem.
 */
function findJavaProblem({ env, command, args }: Container): string | undefined {
  if (env?.some(({ name, valueFrom }) => name === 'JDK_JAVA_OPTIONS' && valueFrom != null))
    return 'JDK_JAVA_OPTIONS cannot be extended; set it to a literal value';
  const texts = [...(env ?? []).map(({ value = '' }) => value), ...(command ?? []), ...(args ?? [])];
  return texts.some((text) => OWN_JAVA_OPTION.test(text) && !text.includes(POD_HOOK_FOLDER))
    ? `it has a proxy or a trust store of its own; use HTTPS_PROXY and the annotation ${POD_KEYS.upstreamCa.key} instead`
    : undefined;
}

/**
 * Adds the capture volume and the hooks to the container at `path`. `others` is a patch that creates `env` if needed and
 * may shift its indexes. The returned patch includes it.
 */
export function withHooks(
  path: readonly (string | number)[],
  container: Container,
  { mode, volume }: CapturePlan,
  others: readonly JsonPatchOperation[],
): JsonPatchOperation[] {
  if (mode === 'auto') return [...others, mountHooks(path, container, volume)];
  const extended = (['NODE_OPTIONS', 'PYTHONPATH'] as const).map((name) => extend(container, name));
  const replaced = extended.flatMap(({ position, variable }): JsonPatchOperation[] =>
    position < 0 ? [] : [{ op: 'replace', path: pointer(...path, 'env', position), value: variable }],
  );
  const added = extended
    .flatMap(({ position, variable, source }) => (position < 0 ? variable : (source ?? [])))
    .map((value): JsonPatchOperation => ({ op: 'add', path: pointer(...path, 'env', 0), value }));
  return [...replaced, ...others, ...added, mountHooks(path, container, volume)];
}

type Extended = {
  /** The index in `env` of the effective definition, or -1 if there is none. */
  readonly position: number;
  readonly variable: EnvVariable;
  /** The variable that `variable` references. */
  readonly source?: EnvVariable;
};

function extend({ env, envFrom }: Container, name: keyof typeof SEPARATORS): Extended {
  const position = env?.findLastIndex((variable) => variable.name === name) ?? -1;
  const own = env?.[position];
  const value = hookVariables({ [name]: own?.value }, POD_HOOK_FOLDER)[name];
  // The kubelet leaves an unresolved reference unexpanded, and Node ignores all options that follow such a reference.
  const before = (other: string): EnvVariable => ({ name, value: `${value}${SEPARATORS[name]}$(${other})` });
  if (own?.valueFrom != null) {
    const source = { name: `FLYBALL_OWN_${name}`, valueFrom: own.valueFrom };
    return { position, variable: before(source.name), source };
  }
  const mayBeInSource = own === undefined && envFrom?.some(({ prefix = '' }) => name.startsWith(prefix));
  return { position, variable: mayBeInSource ? before(name) : { name, value } };
}

function mountHooks(
  path: readonly (string | number)[],
  { volumeMounts }: Container,
  name: string,
): JsonPatchOperation {
  const value = { name, mountPath: POD_HOOK_FOLDER, readOnly: true };
  if (volumeMounts == null) return { op: 'add', path: pointer(...path, 'volumeMounts'), value: [value] };
  // A container copied from an injected pod already has this mount, and a path may be mounted only once.
  const copied = volumeMounts.findIndex(({ mountPath }) => mountPath === POD_HOOK_FOLDER);
  return copied < 0
    ? { op: 'add', path: pointer(...path, 'volumeMounts', 0), value }
    : { op: 'replace', path: pointer(...path, 'volumeMounts', copied), value };
}
