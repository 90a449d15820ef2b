// The types of the doctor: a check, the cluster snapshot that it reads, and its findings.

import type { ControlView } from '../../operator/control-view.ts';
import type { Resource } from '../../operator/kube/api/resource.ts';
import type { NetworkPolicy } from '../../operator/kube/pods/control-route.ts';
import type {
  EndpointSlice,
  LabelledResource,
  LimitRange,
  NodeLease,
  PodResource,
  ResourceQuota,
  WebhookConfiguration,
  WorkloadResource,
} from './resources.ts';

/** What a control replica reported. A field is undefined if the replica did not answer. */
export type ReplicaReport = {
  readonly pod: string;
  readonly control: ControlView | undefined;
  readonly certificate:
    | {
        readonly endsMs: number;
        /** Why the API server would reject the certificate; undefined if it is valid. */
        readonly distrust: string | undefined;
      }
    | undefined;
};

/** The state of the cluster at one moment, limited to what the checks read. */
export type ClusterSnapshot = {
  readonly wallMs: number;
  readonly namespaces: readonly LabelledResource[];
  readonly pods: readonly PodResource[];
  readonly deployments: readonly WorkloadResource[];
  readonly statefulSets: readonly WorkloadResource[];
  readonly endpointSlices: readonly EndpointSlice[];
  readonly webhookConfigurations: readonly WebhookConfiguration[];
  readonly networkPolicies: readonly NetworkPolicy[];
  readonly resourceQuotas: readonly ResourceQuota[];
  readonly limitRanges: readonly LimitRange[];
  readonly nodeLeases: readonly NodeLease[];
  /** CustomResourceDefinitions of our group. */
  readonly definitions: readonly Resource[];
  /** Policies of both kinds. */
  readonly policies: readonly Resource[];
  readonly replicas: readonly ReplicaReport[];
};

/** One problem that a check found. */
export type CheckFinding = {
  /** KIND NAMESPACE/NAME, TYPE/NAME in NAMESPACE, KIND NAME, or a name that people know. */
  readonly where: string;
  /** One clause. */
  readonly problem: string;
  /**
   * A shell command to run in the checkout, with placeholders in capitals. If there is no such command, an instruction.
   */
  readonly fix: string;
  /** What to know before running the fix, or an alternative. One or a few clauses. */
  readonly note?: string;
};

export type Check<Cluster = ClusterSnapshot> = {
  readonly name: string;
  /** What is wrong, for the list of all checks. */
  readonly title: string;
  /** Printed as error (`mistake`) or warning (`risk`). A warning is never the cause of a current failure. */
  readonly severity: 'mistake' | 'risk';
  find(cluster: Cluster): readonly CheckFinding[];
};

/** How text output names each severity. JSON output has the keys. */
export const SEVERITY_LABELS = { mistake: 'error', risk: 'warning' } as const;

/** A finding with the name and severity of its check. */
export type Diagnosis = CheckFinding & {
  readonly check: string;
  readonly severity: Check['severity'];
  /** The check of another finding that this one follows from. */
  readonly cause?: string;
};
