// Types of the Kubernetes resources that the checks read. They are raw JSON from the API server.

import type * as k8s from '@kubernetes/client-node';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import type { Json, Pod } from '../../operator/inject/pod.ts';

export type NamedResource = {
  readonly kind?: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly creationTimestamp?: string;
  };
};

export type LabelledResource = NamedResource & { readonly metadata: { readonly labels?: LabelSet } };

export type PodResource = LabelledResource & Pod & Json<Pick<k8s.V1Pod, 'status'>>;

export type ContainerStatus = Json<k8s.V1ContainerStatus>;

/** The `state.waiting.reason` values that mean that the kubelet failed to pull an image. */
export const PULL_FAILURES: ReadonlySet<string> = new Set([
  ...['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull', 'InvalidImageName', 'ImageInspectError'],
  ...['RegistryUnavailable', 'SignatureValidationFailed'],
]);

/** A Deployment or a StatefulSet. */
export type WorkloadResource = LabelledResource &
  Json<Pick<k8s.V1Deployment, 'status'>> & {
    readonly spec: Json<Pick<k8s.V1DeploymentSpec, 'replicas' | 'strategy'>> & { readonly template: Pod };
  };

/** Any workload with a pod template. A CronJob has it in `jobTemplate`. */
export type TemplateOwner = NamedResource &
  Pick<Pod, 'metadata'> & {
    readonly spec: {
      readonly template?: Pod;
      readonly jobTemplate?: Pick<Pod, 'metadata'> & { readonly spec: { readonly template: Pod } };
    };
    readonly status?: object;
  };

export type EndpointSlice = LabelledResource & {
  readonly endpoints?: readonly { readonly conditions?: { readonly ready?: boolean } }[] | null;
};

export type WebhookConfiguration = LabelledResource & {
  readonly webhooks?: Json<Pick<k8s.V1ValidatingWebhook, 'name' | 'clientConfig' | 'failurePolicy'>[]>;
};

export type { LimitRange, ResourceQuota } from '../../operator/inject/namespace-bounds.ts';

/** A node's heartbeat Lease. The node renews it every 10 seconds. */
export type NodeLease = NamedResource & {
  readonly metadata: { readonly managedFields?: readonly { readonly time?: string }[] };
  readonly spec: { readonly renewTime?: string };
};
