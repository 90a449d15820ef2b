// What a check is: a mistake that people make, and how it is seen in a cluster.

import type { ControlView } from '../../operator/control-view.ts';
import type { Resource } from '../../operator/kube/api/resource.ts';
import type {
  EndpointSlice,
  Labelled,
  LimitRange,
  NodeLease,
  PodResource,
  ResourceQuota,
  WebhookConfiguration,
  WorkloadResource,
} from './resources.ts';

/** What a replica of the control plane says when it is asked; undefined where it does not answer. */
export type ReplicaAnswer = {
  readonly pod: string;
  readonly control: ControlView | undefined;
  readonly certificate:
    | {
        readonly endsMs: number;
        /** Why the API server does not believe it; undefined where it does. */
        readonly distrust: string | undefined;
      }
    | undefined;
};

/** The cluster at one moment, as far as any check looks at it. */
export type Snapshot = {
  readonly wallMs: number;
  readonly namespaces: readonly Labelled[];
  readonly pods: readonly PodResource[];
  readonly deployments: readonly WorkloadResource[];
  readonly statefulSets: readonly WorkloadResource[];
  readonly endpointSlices: readonly EndpointSlice[];
  readonly webhookConfigurations: readonly WebhookConfiguration[];
  readonly networkPolicies: readonly Labelled[];
  readonly resourceQuotas: readonly ResourceQuota[];
  readonly limitRanges: readonly LimitRange[];
  readonly nodeLeases: readonly NodeLease[];
  /** CustomResourceDefinitions of our group. */
  readonly definitions: readonly Resource[];
  /** Of both kinds. */
  readonly policies: readonly Resource[];
  readonly replicas: readonly ReplicaAnswer[];
};

/** One mistake that is there. */
export type Finding = {
  /** KIND NAMESPACE/NAME, TYPE/NAME in NAMESPACE, KIND NAME, or a name that people know. */
  readonly where: string;
  /** One clause. */
  readonly problem: string;
  /** A line for a shell in the checkout, where a word in capitals stands for something of the reader's. Else what to do. */
  readonly fix: string;
  /** What to know before the fix is run, or another way. One clause or a few. */
  readonly note?: string;
};

export type Check<Seen = Snapshot> = {
  readonly name: string;
  /** What is wrong, for the list of all checks. */
  readonly title: string;
  /** A risk is no mistake yet: what is wrong now does not come from it. */
  readonly severity: 'mistake' | 'risk';
  find(cluster: Seen): readonly Finding[];
};

/** How text output names each severity. JSON output has the keys. */
export const SEVERITY_LABELS = { mistake: 'error', risk: 'warning' } as const;

/** What a check found, with its name. */
export type Diagnosis = Finding & {
  readonly check: string;
  readonly severity: Check['severity'];
  /** The check of another finding that this one follows from. */
  readonly cause?: string;
};
