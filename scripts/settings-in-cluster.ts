// How each setting of a sidecar is configured in a cluster, or why it cannot be. docs/reference/pods.md shows it, and a
// test tries each row.

import type { POD_KEYS } from '../operator/inject/pod-keys.ts';
import type { SidecarSettings } from '../sidecar/settings/settings.ts';

export type WayInCluster =
  | { readonly annotation: keyof typeof POD_KEYS }
  /** A value of the Helm chart. */
  | { readonly value: string }
  /** The value that injection sets. */
  | { readonly injected: string }
  /** Why the setting cannot be set in a cluster. */
  | { readonly none: string };

const BY_TOKEN = { none: "a sidecar authenticates with its pod's token instead" };
const BY_FENCE = { none: 'only a fence uses it; use the chart value `fences`' };
const NOTICES = { none: 'the control plane sends notices; use the chart values under `notices`' };

export const SETTINGS_IN_CLUSTER: Readonly<Record<keyof SidecarSettings, WayInCluster>> = {
  policies: { none: 'create policies as Kubernetes resources instead' },
  control: { injected: 'the Service of the control plane' },
  controlCa: { injected: 'the CA of the control plane' },
  controlCert: BY_TOKEN,
  controlKey: BY_TOKEN,
  controlToken: { injected: 'a service account token of the pod' },
  pod: { injected: 'the name of the pod' },
  namespace: { injected: 'the namespace of the pod' },
  namespaceLabels: { injected: "the labels of the pod's namespace" },
  agent: { annotation: 'agent' },
  agentAlias: { injected: 'the full name of the workload, if its [agent name](#agent-names) is different' },
  agents: { injected: "the name of the pod's agent, so that calls cannot name another agent" },
  user: {
    none: 'it would let a pod pose as any verified user. For `--user none`, set the chart value `sidecar.withoutToken`',
  },
  userKeys: { value: 'sidecar.userKeys' },
  userTokenHeader: { value: 'sidecar.userTokenHeader' },
  userClaim: { value: 'sidecar.userClaim' },
  userIssuer: { value: 'sidecar.userIssuer' },
  userAudience: { value: 'sidecar.userAudience' },
  userRequiredClaims: { value: 'sidecar.userRequiredClaims' },
  labels: { injected: 'the labels of the pod' },
  upstreams: { annotation: 'upstreams' },
  forwardProxy: { annotation: 'forwardProxy' },
  containers: { injected: 'the number of containers whose base URLs and proxies are passed to the sidecar' },
  providerKeys: { annotation: 'providerKeys' },
  podCas: { annotation: 'upstreamCa' },
  state: { none: 'the sidecar saves its state in an `emptyDir` instead' },
  podState: { injected: 'an `emptyDir`' },
  relay: BY_FENCE,
  relayFiles: BY_FENCE,
  podCapture: { annotation: 'capture' },
  taskWebhooks: { annotation: 'taskWebhooks' },
  taskWebhookKeys: { annotation: 'taskWebhooks' },
  noticeSlack: NOTICES,
  noticeAlertmanager: NOTICES,
  noticeKeys: NOTICES,
  noticeSource: NOTICES,
  noticeRunbook: NOTICES,
  prices: { value: 'sidecar.prices' },
  pricesUrl: { value: 'sidecar.pricesUrl' },
  unpricedModels: { value: 'sidecar.unpricedModels' },
  port: { injected: 'the default port' },
  healthPort: { injected: 'the default port' },
  healthHost: { injected: 'all addresses, so that kubelet and Prometheus can connect' },
  grpcPort: { injected: 'the default port' },
  grpcSocket: { none: 'the gRPC port is already private to the pod' },
  decisionLog: { annotation: 'decisionLog' },
  otlpEndpoint: { value: 'otlp.endpoint' },
  otlpSignals: { value: 'otlp.signals' },
  traceRatio: { value: 'otlp.traceRatio' },
  strictCaps: { annotation: 'strictCaps' },
  longDenials: { annotation: 'longDenials' },
  awsSigning: { annotation: 'awsSigning' },
  keyRoutes: { annotation: 'keyRoutes' },
  websockets: { annotation: 'websockets' },
  maxBody: { annotation: 'maxBody' },
  upstreamTimeout: { annotation: 'upstreamTimeout' },
  streamTimeout: { annotation: 'streamTimeout' },
  connectTimeout: { annotation: 'connectTimeout' },
  requestTimeout: { annotation: 'requestTimeout' },
  headersTimeout: { annotation: 'headersTimeout' },
  grace: { annotation: 'grace' },
  upstreamCa: { none: 'use the annotation `flyball.dev/upstream-ca` instead' },
};
