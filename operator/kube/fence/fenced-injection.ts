// Injects the sidecar into a pod of a fenced namespace. Such a pod can reach other hosts only through its sidecar, so
// all of its programs are pointed at it, and the sidecar gets the token for the relay.

import { RELAY_AUDIENCE, RELAY_FOLDER, RELAY_PORT, relayHostOf } from '../../../lib/agent-env/fence.ts';
import { type Injection, type InjectionPlace, injectSidecar } from '../../inject/injection.ts';
import type { InjectionSettings } from '../../inject/injection-settings.ts';
import { applyPatch, type JsonPatchOperation, pointer } from '../../inject/json-patch.ts';
import { namedVariables } from '../../inject/own-variables.ts';
import type { Pod } from '../../inject/pod.ts';
import { POD_KEYS } from '../../inject/pod-keys.ts';
import { CA_CONFIG_MAP, findSidecar, freeName } from '../../inject/sidecar-container.ts';
import { usesRelay } from '../pods/agent-pod.ts';

/** Kubelet renews a token after 80 % of this time, so calls survive an outage of the API server for over four hours. */
const TOKEN_SECONDS = 86_400;

/** Without these, the calls of many programs would fail. A pod that sets one itself keeps its choice. */
const ANNOTATIONS = { [POD_KEYS.capture.key]: 'all', [POD_KEYS.forwardProxy.key]: 'true' };

/** Like `injectSidecar`, but every pod that does not opt out gets a sidecar, and that sidecar uses the relay. */
export function injectFenced(pod: Pod, place: InjectionPlace, settings: InjectionSettings): Injection {
  const defaults = findSidecar(pod) < 0 ? annotateByDefault(pod) : [];
  const annotated = applyPatch(pod, defaults);
  const injection = injectSidecar(annotated, { ...place, injectsByDefault: true }, settings);
  if (injection.kind === 'refused') return injection;
  const patch = injection.kind === 'injected' ? injection.patch : [];
  const injected = applyPatch(annotated, patch);
  const relay = connectToRelay(injected, place.namespace);
  if (relay.length === 0) return injection;
  const warnings = [...injection.warnings, ...warnOfProxies(pod), ...warnOfNoForwardProxy(injected)];
  return { kind: 'injected', patch: [...defaults, ...patch, ...relay], warnings };
}

function annotateByDefault({ metadata }: Pod): JsonPatchOperation[] {
  const annotations = { ...ANNOTATIONS, ...metadata?.annotations };
  return [{ op: 'add', path: pointer('metadata', 'annotations'), value: annotations }];
}

/** Returns no patch if the pod has no sidecar, or one that already uses the relay. */
function connectToRelay(pod: Pod, namespace: string): JsonPatchOperation[] {
  const position = findSidecar(pod);
  const sidecar = pod.spec.initContainers?.[position];
  if (sidecar === undefined || usesRelay(sidecar)) return [];
  const volumes = pod.spec.volumes ?? [];
  const name = freeName(
    'flyball-relay',
    volumes.map((volume) => volume.name),
  );
  const serviceAccountToken = { audience: RELAY_AUDIENCE, expirationSeconds: TOKEN_SECONDS, path: 'token' };
  const env = [
    ...(sidecar.env ?? []),
    { name: 'FLYBALL_RELAY', value: `https://${relayHostOf(namespace)}:${RELAY_PORT}` },
  ];
  const volumeMounts = [...(sidecar.volumeMounts ?? []), { name, mountPath: RELAY_FOLDER, readOnly: true }];
  const volume = {
    name,
    projected: { sources: [{ serviceAccountToken }, { configMap: { name: CA_CONFIG_MAP, optional: true } }] },
  };
  return [
    {
      op: 'replace',
      path: pointer('spec', 'initContainers', position),
      value: { ...sidecar, env, volumeMounts },
    },
    { op: 'add', path: pointer('spec', 'volumes'), value: [...volumes, volume] },
  ];
}

/** A proxy of the pod's own choice could connect to the addresses that the relay keeps closed. */
function warnOfProxies(pod: Pod): string[] {
  if (findSidecar(pod) >= 0) return [];
  return pod.spec.containers.flatMap(({ name, env }) => {
    const has = (pattern: RegExp): boolean => env?.some((variable) => pattern.test(variable.name)) === true;
    const proxy = `the proxy of the container ${name} is not used in a fenced namespace; if calls need it, set HTTPS_PROXY in the chart value fences.NAMESPACE.extraEnv`;
    const direct = `the fence blocks direct calls to the hosts in NO_PROXY of the container ${name}; keep only those that the chart value fences.NAMESPACE.egress allows`;
    return [...(has(/^https?_proxy$/i) ? [proxy] : []), ...(has(/^no_proxy$/i) ? [direct] : [])];
  });
}

/** A manifest that was injected beforehand does not get the fence's annotations. */
function warnOfNoForwardProxy(pod: Pod): string[] {
  const sidecar = pod.spec.initContainers?.[findSidecar(pod)];
  return sidecar === undefined || namedVariables(sidecar).FLYBALL_FORWARD_PROXY === 'true'
    ? []
    : [
        `this namespace is fenced, so programs such as git reach no host unless the pod is injected with the annotation ${POD_KEYS.forwardProxy.key}: "true"`,
      ];
}
