// Types of the Kubernetes resources that the checks read. They are raw JSON of the API server, and only the fields in
// use are declared.

import type { LabelSet } from '../../core/policy/value/selector.ts';
import type { Container, Pod, PodSpec } from '../../operator/inject/pod.ts';

export type NamedResource = {
  readonly kind?: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly creationTimestamp?: string;
  };
};

export type LabelledResource = NamedResource & { readonly metadata: { readonly labels?: LabelSet } };

export type PodResource = LabelledResource &
  Pick<Pod, 'metadata'> & {
    readonly metadata: { readonly deletionTimestamp?: string };
    readonly spec: Omit<PodSpec, 'containers'> & {
      readonly containers: readonly ImageContainer[];
      readonly activeDeadlineSeconds?: number;
      readonly priorityClassName?: string;
    };
    readonly status?: {
      readonly phase?: string;
      readonly podIP?: string;
      readonly conditions?: readonly {
        readonly type: string;
        readonly status: string;
        readonly message?: string;
      }[];
      readonly initContainerStatuses?: readonly ContainerStatus[];
      readonly containerStatuses?: readonly ContainerStatus[];
    };
  };

export type ImageContainer = Container & {
  readonly image?: string;
  readonly ports?: readonly { readonly name?: string; readonly containerPort: number }[];
};

export type ContainerStatus = {
  readonly name: string;
  readonly ready: boolean;
  readonly restartCount: number;
  readonly image?: string;
  readonly state?: {
    readonly waiting?: { readonly reason?: string; readonly message?: string };
    readonly running?: unknown;
    readonly terminated?: unknown;
  };
  readonly lastState?: { readonly terminated?: { readonly reason?: string } };
};

/** The values of `state.waiting.reason` with which the kubelet reports that it cannot get an image. */
export const PULL_FAILURES: ReadonlySet<string> = new Set([
  ...['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull', 'InvalidImageName', 'ImageInspectError'],
  ...['RegistryUnavailable', 'SignatureValidationFailed'],
]);

/** A Deployment or a StatefulSet. */
export type WorkloadResource = LabelledResource & {
  readonly spec: {
    readonly replicas?: number;
    readonly strategy?: {
      readonly type?: string;
      readonly rollingUpdate?: { readonly maxSurge?: number | string };
    };
    readonly template: Pick<Pod, 'metadata'> & {
      readonly spec: Omit<PodResource['spec'], 'volumes'> & {
        readonly volumes?: readonly { readonly name: string; readonly emptyDir?: unknown }[];
      };
    };
  };
  readonly status?: { readonly conditions?: readonly { readonly type: string; readonly message?: string }[] };
};

export type EndpointSlice = LabelledResource & {
  readonly endpoints?: readonly { readonly conditions?: { readonly ready?: boolean } }[] | null;
};

export type WebhookConfiguration = LabelledResource & {
  readonly webhooks?: readonly {
    readonly name: string;
    readonly clientConfig: {
      readonly caBundle?: string;
      readonly service?: { readonly namespace: string; readonly name: string };
    };
  }[];
};

export type { LimitRange, ResourceQuota } from '../../operator/inject/namespace-bounds.ts';

/** The heartbeat of a node, which it renews every 10 seconds. */
export type NodeLease = NamedResource & {
  readonly metadata: { readonly managedFields?: readonly { readonly time?: string }[] };
  readonly spec: { readonly renewTime?: string };
};
