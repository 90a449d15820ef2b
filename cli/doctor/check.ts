// Types for the doctor command: checks, cluster snapshots and findings.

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
  TemplateOwner,
  WebhookConfiguration,
  WorkloadResource,
} from './resources.ts';

/** The status reported by a control replica. A field is undefined if the replica did not respond. */
export type ReplicaReport = {
  readonly pod: string;
  readonly control: ControlView | undefined;
  readonly certificate:
    | {
        readonly endsMs: number;
        /** The reason why the API server would reject the certificate, or undefined if the certificate is valid. */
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
  /** The DaemonSets, Jobs and CronJobs. */
  readonly otherWorkloads: readonly TemplateOwner[];
  readonly endpointSlices: readonly EndpointSlice[];
  readonly webhookConfigurations: readonly WebhookConfiguration[];
  readonly networkPolicies: readonly NetworkPolicy[];
  readonly resourceQuotas: readonly ResourceQuota[];
  readonly limitRanges: readonly LimitRange[];
  readonly nodeLeases: readonly NodeLease[];
  /** The CustomResourceDefinitions in Flyball's API group. */
  readonly definitions: readonly Resource[];
  /** All RateLimitPolicies and ClusterRateLimitPolicies. */
  readonly policies: readonly Resource[];
  readonly replicas: readonly ReplicaReport[];
};

/** One problem that a check found. */
export type CheckFinding = {
  /** The affected object: KIND NAMESPACE/NAME, TYPE/NAME in NAMESPACE, KIND NAME, or a well-known name. */
  readonly where: string;
  /** A description of the problem, as a single clause. */
  readonly problem: string;
  /**
   * The fix, as a shell command to run in the checkout. Placeholders are in capitals. If no command can fix the
   * problem, this is an instruction instead.
   */
  readonly fix: string;
  /** A short caveat to read before running the fix, or an alternative to it. */
  readonly note?: string;
};

export type Check<Cluster = ClusterSnapshot> = {
  readonly name: string;
  /** A description of the problem, shown in the list of checks. */
  readonly title: string;
  /** Printed as error (`mistake`) or warning (`risk`). A warning is never the cause of a current failure. */
  readonly severity: 'mistake' | 'risk';
  find(cluster: Cluster): readonly CheckFinding[];
};

/** Severity labels for text output. JSON output uses the keys. */
export const SEVERITY_LABELS = { mistake: 'error', risk: 'warning' } as const;

/** A finding with the name and severity of its check. */
export type Diagnosis = CheckFinding & {
  readonly check: string;
  readonly severity: Check['severity'];
  /** If this finding is a symptom, the name of the check that found its cause. */
  readonly cause?: string;
};
