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

const BY_TOKEN = { none: 'the token of the pod proves who a sidecar is' };
const NOTICES = { none: 'the control plane sends notices, by the values below `notices`' };

export const SETTINGS_IN_CLUSTER: Readonly<Record<keyof SidecarSettings, WayInCluster>> = {
  policies: { none: 'policies are resources of the cluster' },
  control: { injected: 'the Service of the installation' },
  controlCa: { injected: 'the CA of the installation' },
  controlCert: BY_TOKEN,
  controlKey: BY_TOKEN,
  controlToken: { injected: 'a token of the pod' },
  pod: { injected: 'the name of the pod' },
  namespace: { injected: 'the namespace of the pod' },
  namespaceLabels: { injected: 'the labels of that namespace' },
  agent: { annotation: 'agent' },
  agentAlias: { injected: 'the name of the run, if the agent has [another](#agent-names)' },
  agents: { injected: 'the one agent of the pod' },
  user: { none: 'a pod could pose as any verified user; send a token or the header `flyball-user`' },
  userKeys: { value: 'sidecar.userKeys' },
  userTokenHeader: { value: 'sidecar.userTokenHeader' },
  userClaim: { value: 'sidecar.userClaim' },
  userIssuer: { value: 'sidecar.userIssuer' },
  userAudience: { value: 'sidecar.userAudience' },
  userRequiredClaims: { value: 'sidecar.userRequiredClaims' },
  labels: { injected: 'the labels of the pod' },
  upstreams: { annotation: 'upstreams' },
  forwardProxy: { annotation: 'forwardProxy' },
  containers: { injected: 'from the base URLs and proxies of the containers' },
  providerKeys: { annotation: 'providerKeys' },
  podCas: { annotation: 'upstreamCa' },
  state: { none: '`FLYBALL_POD_STATE` takes its place' },
  podState: { injected: 'an `emptyDir`' },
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
  port: { injected: 'the usual port' },
  healthPort: { injected: 'the usual port' },
  healthHost: { injected: 'every address, for kubelet and Prometheus' },
  grpcPort: { injected: 'the usual port' },
  grpcSocket: { none: 'only the containers of the pod reach the gRPC port' },
  decisionLog: { annotation: 'decisionLog' },
  otlpEndpoint: { value: 'otlp.endpoint' },
  otlpSignals: { value: 'otlp.signals' },
  traceRatio: { value: 'otlp.traceRatio' },
  strictCaps: { annotation: 'strictCaps' },
  awsSigning: { annotation: 'awsSigning' },
  websockets: { annotation: 'websockets' },
  maxBody: { annotation: 'maxBody' },
  upstreamTimeout: { annotation: 'upstreamTimeout' },
  streamTimeout: { annotation: 'streamTimeout' },
  connectTimeout: { annotation: 'connectTimeout' },
  requestTimeout: { annotation: 'requestTimeout' },
  headersTimeout: { annotation: 'headersTimeout' },
  grace: { annotation: 'grace' },
  upstreamCa: { none: '`FLYBALL_POD_CAS` takes its place' },
};
