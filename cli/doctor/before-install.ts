// The checks for `doctor --before-install`. They find problems that would make `helm install` fail or hang with the
// default values.

import type { LabelSet } from '../../core/policy/value/selector.ts';
import { quoted } from '../../core/stops/target-words.ts';
import type { Check, CheckFinding } from './check.ts';
import { isOurs, isPart, releaseOf } from './components.ts';
import { type CountedQuota, INSTALL_QUOTA_CHECKS } from './install-quota-checks.ts';
import type { LabelledResource, LimitRange, WebhookConfiguration } from './resources.ts';

/**
 * The chart requires Kubernetes 1.MIN_MINOR or later. From that version on, the kubelet restarts a sidecar when its
 * image changes, which `kubectl flyball upgrade` relies on.
 */
export const MIN_MINOR = 32;

/** Any resource, with the few fields that these checks read. */
export type FoundResource = LabelledResource & {
  readonly metadata: { readonly annotations?: LabelSet; readonly deletionTimestamp?: string };
  readonly spec?: { readonly storageClassName?: string };
  readonly status?: { readonly phase?: string };
};

/** The Helm release name and namespace to install into. */
export type HelmTarget = { readonly release: string; readonly namespace: string };

/** A snapshot of the cluster before installation. */
export type InstallSnapshot = HelmTarget & {
  /** The Kubernetes version, such as v1.36.3. */
  readonly version: string;
  readonly user: string;
  /** The permissions that the user lacks, such as `create clusterroles`. If there are any, `found` is not read. */
  readonly missingRights: readonly string[];
  readonly found?: {
    /** The cluster-scoped resources, plus the operator Deployments from all namespaces. */
    readonly resources: readonly FoundResource[];
    /** This field and the next three hold resources of the target namespace. */
    readonly claims: readonly FoundResource[];
    readonly networkPolicies: readonly LabelledResource[];
    readonly quotas: readonly CountedQuota[];
    readonly limitRanges: readonly LimitRange[];
    /** The API server's reason for rejecting a dry run of an operator pod, if it did. Quota rejections are ignored. */
    readonly podDenial: string | undefined;
  };
};

/** A snapshot whose resources were read successfully. */
export type ReadCluster = HelmTarget & NonNullable<InstallSnapshot['found']>;

const tooOld: Check<InstallSnapshot> = {
  name: 'kubernetes-old',
  title: `Kubernetes is older than 1.${MIN_MINOR}: Helm refuses to install the chart.`,
  severity: 'mistake',
  find: ({ version }) =>
    Number(/^v1\.(\d+)/.exec(version)?.[1]) < MIN_MINOR
      ? [
          {
            where: 'cluster',
            problem: `the Kubernetes version is ${version}`,
            fix: `upgrade Kubernetes to 1.${MIN_MINOR} or later`,
          },
        ]
      : [],
};

const rights: Check<InstallSnapshot> = {
  name: 'rights-missing',
  title: "You lack permission to create some of the chart's resources. The checks below are then skipped.",
  severity: 'mistake',
  find: ({ user, missingRights }) =>
    missingRights.length === 0
      ? []
      : [
          {
            where: `user ${user}`,
            problem: `missing permission to ${missingRights.join(', ')}`,
            note: 'ask an administrator to install Flyball, or to run the fix and delete the binding afterwards',
            fix: `kubectl create clusterrolebinding flyball-installer --clusterrole=cluster-admin --user=${quoted(user)}`,
          },
        ],
};

const installed: Check<ReadCluster> = {
  name: 'already-installed',
  title:
    'Flyball is already installed, possibly by a failed release. A cluster supports only one installation.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsIn(cluster).map((operator) => ({
      where: `deployment ${operator.metadata.namespace}/${operator.metadata.name}`,
      problem: 'Flyball is already installed',
      note: 'if it is in use, upgrade it instead: docs/guides/upgrade.md#in-a-cluster',
      fix: `helm uninstall ${releaseOf(operator)} -n ${operator.metadata.namespace}`,
    })),
};

const leftover: Check<ReadCluster> = {
  name: 'leftover',
  title:
    'A CustomResourceDefinition, role, webhook or admission policy is left over from another Helm ' +
    'release: the new release cannot adopt it.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsIn(cluster).length > 0 ? [] : cluster.resources.flatMap((each) => findLeftover(each, cluster)),
};

const namespaceTerminating: Check<ReadCluster> = {
  name: 'namespace-ending',
  title: 'The namespace is being deleted: nothing can be created in it.',
  severity: 'mistake',
  find: (cluster) =>
    resourcesOfKind(cluster, 'Namespace')
      .filter(({ metadata }) => metadata.name === cluster.namespace && metadata.deletionTimestamp)
      .map(({ metadata: { name } }) => ({
        where: `namespace ${name}`,
        problem: 'the namespace is being deleted',
        fix: `kubectl wait --for=delete namespace/${name} --timeout=5m`,
      })),
};

const DEFAULT_CLASS = 'storageclass.kubernetes.io/is-default-class';

const noStorage: Check<ReadCluster> = {
  name: 'no-default-storage',
  title: 'There is no default StorageClass, and no available volume without a class: etcd stays Pending.',
  severity: 'mistake',
  find: (cluster) => {
    const classes = resourcesOfKind(cluster, 'StorageClass');
    const hasVolume =
      classes.some(({ metadata }) => metadata.annotations?.[DEFAULT_CLASS] === 'true') ||
      ownClaims(cluster).some(({ status }) => status?.phase === 'Bound') ||
      resourcesOfKind(cluster, 'PersistentVolume').some(
        ({ spec, status }) => status?.phase === 'Available' && !spec?.storageClassName,
      );
    if (hasVolume) return [];
    const names = classes.map(({ metadata }) => metadata.name).join(', ') || 'none yet';
    return [
      {
        where: 'cluster',
        problem: `there is no default StorageClass (available: ${names})`,
        note: 'the fix affects the whole cluster; to affect only Flyball, install with --set etcd.persistence.storageClassName=CLASS',
        fix: `kubectl annotate --overwrite storageclass CLASS ${DEFAULT_CLASS}=true`,
      },
    ];
  },
};

const denied: Check<ReadCluster> = {
  name: 'pods-denied',
  title: "A LimitRange, Pod Security or an admission policy would reject Flyball's pods in the namespace.",
  severity: 'mistake',
  find: ({ namespace, podDenial, limitRanges }) => {
    if (podDenial === undefined) return [];
    const isOfLimitRange = limitRanges.length > 0 && / per (?:Container|Pod) is /.test(podDenial);
    return [
      {
        where: `namespace ${namespace}`,
        problem: `a dry run of a pod was denied: ${podDenial}`,
        note: 'alternatively, install with chart values that satisfy the rule, such as resources or podLabels',
        fix: isOfLimitRange
          ? `kubectl edit limitrange -n ${namespace}`
          : 'ask the owner of the rule for an exception',
      },
    ];
  },
};

const volumeLeft: Check<ReadCluster> = {
  name: 'volume-left',
  title:
    'An earlier installation left an etcd volume: Flyball will reuse the budget usage and audit record on it.',
  severity: 'risk',
  find: (cluster) =>
    (operatorsIn(cluster).length > 0 ? [] : ownClaims(cluster)).map(({ metadata: { name, namespace } }) => ({
      where: `pvc ${namespace}/${name}`,
      problem:
        'the new etcd would reuse the data on this volume, and must have as many members as the old one',
      note: 'run the fix only to start with no data: it deletes budget usage and the audit record',
      fix: `kubectl delete pvc ${name} -n ${namespace}`,
    })),
};

const trafficRestricted: Check<ReadCluster> = {
  name: 'traffic-restricted',
  title: 'The namespace has a NetworkPolicy: operators may be unable to reach etcd and the API server.',
  severity: 'risk',
  find: ({ networkPolicies }) =>
    networkPolicies
      .filter(({ metadata }) => metadata.labels?.['app.kubernetes.io/name'] !== 'flyball')
      .slice(0, 1)
      .map(({ metadata: { name, namespace } }) => ({
        where: `networkpolicy ${namespace}/${name}`,
        problem: 'this policy may block control plane traffic',
        fix: 'install with --set networkPolicy.enabled=true',
      })),
};

export const BEFORE_INSTALL_CHECKS: readonly Check<InstallSnapshot>[] = [
  ...[tooOld, rights],
  ...[
    installed,
    leftover,
    namespaceTerminating,
    noStorage,
    denied,
    ...INSTALL_QUOTA_CHECKS,
    volumeLeft,
    trafficRestricted,
  ].map((check: Check<ReadCluster>) => ({
    ...check,
    find: ({ release, namespace, found }: InstallSnapshot) =>
      found === undefined ? [] : check.find({ release, namespace, ...found }),
  })),
];

/** The names of the cluster-scoped resources that the chart creates, by kind. */
export function clusterNamesOf(release: string): Readonly<Record<string, readonly string[]>> {
  const policies = ['enforce', 'missing-sidecar', 'pod-template'].map((name) => `${release}-${name}`);
  return {
    CustomResourceDefinition: [
      'adminrequests.flyball.dev',
      'clusterratelimitpolicies.flyball.dev',
      'ratelimitpolicies.flyball.dev',
    ],
    ClusterRole: [release, `${release}-admin-requests`, `${release}-edit`, `${release}-view`],
    ClusterRoleBinding: [release, `${release}-admin-requests`],
    MutatingWebhookConfiguration: [release],
    ValidatingWebhookConfiguration: [release],
    ValidatingAdmissionPolicy: policies,
    ValidatingAdmissionPolicyBinding: policies,
  };
}

function findLeftover(resource: FoundResource, { release, namespace }: HelmTarget): readonly CheckFinding[] {
  const { kind = '', metadata } = resource;
  const where = `${kind.toLowerCase()} ${metadata.name}`;
  if (!clusterNamesOf(release)[kind]?.includes(metadata.name))
    return kind === 'MutatingWebhookConfiguration' && isOurs(resource as WebhookConfiguration)
      ? [
          {
            where,
            problem: 'the webhook calls operators that no longer exist',
            fix: `kubectl delete ${where}`,
          },
        ]
      : [];
  // Mirrors Helm's `checkOwnership` in pkg/action/validate.go.
  const owner = { 'meta.helm.sh/release-name': release, 'meta.helm.sh/release-namespace': namespace };
  const marks = Object.entries(owner);
  const isOwned =
    metadata.labels?.['app.kubernetes.io/managed-by'] === 'Helm' &&
    marks.every(([key, value]) => metadata.annotations?.[key] === value);
  if (isOwned) return [];
  const annotations = marks.map(([key, value]) => `${key}=${quoted(value)}`).join(' ');
  return [
    {
      where,
      problem: `the resource does not belong to the release ${release} in ${namespace}`,
      note: 'the fix transfers the resource to the new release, and deletes nothing',
      fix: `kubectl annotate --overwrite ${where} ${annotations} && kubectl label --overwrite ${where} app.kubernetes.io/managed-by=Helm`,
    },
  ];
}

function resourcesOfKind({ resources }: ReadCluster, kind: string): readonly FoundResource[] {
  return resources.filter((each) => each.kind === kind);
}

function operatorsIn(cluster: ReadCluster): readonly FoundResource[] {
  return resourcesOfKind(cluster, 'Deployment').filter((each) => isPart(each, 'operator'));
}

function ownClaims({ claims, release }: ReadCluster): readonly FoundResource[] {
  return claims.filter(({ metadata }) => metadata.name.replace(/\d+$/, '') === `data-${release}-etcd-`);
}
