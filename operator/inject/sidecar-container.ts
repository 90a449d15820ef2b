// The sidecar container and its two volumes: one with its credentials for the control plane, and one for its state.

import { CALL_PORT, GRPC_PORT, HEALTH_PORT } from '../../lib/agent-env/ports.ts';
import type { InjectionSettings } from './injection-settings.ts';
import type { EnvVariable, Pod } from './pod.ts';

/** The sidecar container's name. A pod with such a container counts as injected. */
export const SIDECAR = 'flyball';

/** The index of the sidecar among the pod's init containers; -1 if it has none. */
export function findSidecar({ spec }: Pod): number {
  return (spec.initContainers ?? []).findIndex(
    ({ name, restartPolicy }) => name === SIDECAR && restartPolicy === 'Always',
  );
}

/** The audience of the sidecar's service account token. */
export const TOKEN_AUDIENCE = 'flyball.dev/control-plane';

/** The ConfigMap that holds the control plane's certificates, as ca.crt. Each namespace has a copy. */
export const CA_CONFIG_MAP = 'flyball-ca';

const IDENTITY_FOLDER = '/var/run/flyball';
const STATE_FOLDER = '/var/run/flyball-state';

/**
 * The size limit of the state volume. Kubernetes evicts a pod that exceeds it. Policies take at most 16 MiB, and twice
 * that while they are replaced.
 */
const STATE_SIZE = '64Mi';

/** The volumes of the sidecar, which no other container mounts. */
export type SidecarVolumes = ReturnType<typeof sidecarVolumes>;

/** The path of Node in Flyball's images: scripts/image/node-layer.ts. */
const NODE = '/usr/local/bin/node';

/**
 * Waits for the port that a sidecar opens last. The script uses no Flyball code, so it works with any image version.
 */
const WAIT = `(function wait() { net.connect(${GRPC_PORT}, '127.0.0.1', () => process.exit()).on('error', () => setTimeout(wait, 50)) })()`;

/**
 * The two ways to start a pod's other containers only once the sidecar accepts calls. The sidecar waits at most 5 s for
 * policies, so agents can start even if the control plane is down. Both wait inside the container: kubelet reports each
 * failed network probe as a Warning event, and a service mesh may redirect it to a proxy that has not started yet.
 */
const STARTUP_WAITS = {
  // Kubelet runs the probe no earlier than a second after it has begun to create the pod.
  probe: {
    startupProbe: {
      exec: { command: [NODE, '--eval', WAIT] },
      periodSeconds: 1,
      timeoutSeconds: 60,
      failureThreshold: 3,
    },
  },
  // Kubelet runs the hook immediately and without a timeout, but publishes the pod's address only afterwards. Some
  // network plugins need that address before a NetworkPolicy lets the pod reach the control plane.
  // helm/flyball/templates/enforcement.yaml accepts exactly this command.
  hook: {
    lifecycle: {
      postStart: { exec: { command: [NODE, '--eval', `setTimeout(process.exit, 180000, 1); ${WAIT}`] } },
    },
  },
};

/**
 * Creates the volumes, avoiding the names in `taken`. The ConfigMap is optional: the pod starts without it, and the
 * sidecar connects once it exists. The state survives container and node restarts, and is deleted with the pod.
 */
export function sidecarVolumes(taken: readonly string[]) {
  return {
    identity: {
      name: freeName('flyball-identity', taken),
      projected: {
        sources: [
          {
            configMap: { name: CA_CONFIG_MAP, optional: true, items: [{ key: 'ca.crt', path: 'ca/ca.crt' }] },
          },
          {
            serviceAccountToken: { audience: TOKEN_AUDIENCE, expirationSeconds: 3_600, path: 'token/token' },
          },
        ],
      },
    },
    state: { name: freeName('flyball-state', taken), emptyDir: { sizeLimit: STATE_SIZE } },
  };
}

/** A volume name that is not in `taken`. */
export function freeName(wanted: string, taken: readonly string[]): string {
  let name = wanted;
  for (let number = 2; taken.includes(name); number++) name = `${wanted}-${number}`;
  return name;
}

/**
 * A native sidecar (restartPolicy) that meets the restricted Pod Security Standard. `env` has the pod-specific
 * variables.
 */
export function sidecarContainer(
  settings: InjectionSettings,
  volumes: SidecarVolumes,
  env: readonly EnvVariable[],
) {
  return {
    name: SIDECAR,
    image: settings.image,
    imagePullPolicy: settings.imagePullPolicy,
    args: ['serve'],
    restartPolicy: 'Always',
    env: [...ownVariables(settings), ...otlpVariables(settings), ...env],
    ports: [{ name: 'flyball-metrics', containerPort: HEALTH_PORT }],
    ...STARTUP_WAITS[settings.startupWait],
    readinessProbe: { httpGet: { path: '/readyz', port: HEALTH_PORT }, timeoutSeconds: 5 },
    securityContext: {
      runAsNonRoot: true,
      runAsUser: settings.uid,
      runAsGroup: settings.uid,
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    },
    terminationMessagePolicy: 'FallbackToLogsOnError',
    volumeMounts: [
      { name: volumes.identity.name, mountPath: IDENTITY_FOLDER, readOnly: true },
      { name: volumes.state.name, mountPath: STATE_FOLDER },
    ],
  };
}

/** The variables that let the sidecar notify these URLs when tasks end. */
export function webhookVariables(urls: readonly URL[] | undefined): EnvVariable[] {
  if (urls === undefined) return [];
  const secretKeyRef = { name: 'flyball-task-webhook', key: 'keys' };
  return [
    { name: 'FLYBALL_TASK_WEBHOOKS', value: urls.join(',') },
    { name: 'FLYBALL_TASK_WEBHOOK_KEYS', valueFrom: { secretKeyRef } },
  ];
}

function otlpVariables({ otlpEndpoint, otlpSignals, traceRatio }: InjectionSettings): EnvVariable[] {
  if (otlpEndpoint === undefined) return [];
  return [
    { name: 'FLYBALL_OTLP_ENDPOINT', value: otlpEndpoint.href },
    { name: 'FLYBALL_OTLP_SIGNALS', value: otlpSignals },
    { name: 'FLYBALL_TRACE_RATIO', value: String(traceRatio ?? 1) },
  ];
}

function ownVariables({ control }: InjectionSettings): EnvVariable[] {
  return [
    { name: 'FLYBALL_CONTROL', value: control.map(({ origin }) => origin).join(',') },
    { name: 'FLYBALL_CONTROL_CA', value: `${IDENTITY_FOLDER}/ca/ca.crt` },
    { name: 'FLYBALL_CONTROL_TOKEN', value: `${IDENTITY_FOLDER}/token/token` },
    { name: 'FLYBALL_POD_STATE', value: STATE_FOLDER },
    { name: 'FLYBALL_POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
    { name: 'FLYBALL_NAMESPACE', valueFrom: { fieldRef: { fieldPath: 'metadata.namespace' } } },
    { name: 'FLYBALL_HEALTH_HOST', value: '*' },
    // Set explicitly: otherwise Kubernetes sets FLYBALL_PORT for a Service called flyball, and likewise the other
    // ports.
    { name: 'FLYBALL_PORT', value: String(CALL_PORT) },
    { name: 'FLYBALL_GRPC_PORT', value: String(GRPC_PORT) },
    { name: 'FLYBALL_HEALTH_PORT', value: String(HEALTH_PORT) },
  ];
}
