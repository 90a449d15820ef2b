// Reads the cluster for `doctor --before-install`. It changes nothing: access reviews and dry runs are not stored.

import { Problem } from '../../lib/runtime/problem.ts';
import type { FoundResource, HelmTarget, InstallSnapshot } from '../doctor/before-install.ts';
import { type CountedQuota, OPERATOR_RESOURCES } from '../doctor/install-quota-checks.ts';
import type { LimitRange } from '../doctor/resources.ts';
import type { Kubectl } from './kubectl.ts';

const RBAC = 'rbac.authorization.k8s.io';
const ADMISSION = 'admissionregistration.k8s.io';

/** The resource types that the chart creates, as RESOURCE.GROUP. A test compares them with the chart. */
export const CHART_TYPES = {
  cluster: [
    ...[
      'customresourcedefinitions.apiextensions.k8s.io',
      `clusterroles.${RBAC}`,
      `clusterrolebindings.${RBAC}`,
    ],
    ...[`mutatingwebhookconfigurations.${ADMISSION}`, `validatingadmissionpolicies.${ADMISSION}`],
    ...[`validatingadmissionpolicybindings.${ADMISSION}`, `validatingwebhookconfigurations.${ADMISSION}`],
  ],
  namespaced: [
    ...[
      'deployments.apps',
      'statefulsets.apps',
      'services',
      'serviceaccounts',
      'poddisruptionbudgets.policy',
    ],
    ...[`roles.${RBAC}`, `rolebindings.${RBAC}`],
  ],
} as const;

const CLUSTER_TYPES = [
  ...CHART_TYPES.cluster,
  'namespaces',
  'storageclasses.storage.k8s.io',
  'persistentvolumes',
];
const NAMESPACED_TYPES = [
  'persistentvolumeclaims',
  'networkpolicies.networking.k8s.io',
  'resourcequotas',
  'limitranges',
];

/**
 * Reads the pre-install snapshot.
 *
 * @throws Problem if kubectl fails.
 */
export async function readInstallSnapshot(kubectl: Kubectl, target: HelmTarget): Promise<InstallSnapshot> {
  const [version, user, missingRights] = await Promise.all([
    kubectl.run('get', '--raw', '/version'),
    kubectl.currentUser(),
    findMissingRights(kubectl, target),
  ]);
  const { gitVersion } = JSON.parse(version) as { readonly gitVersion: string };
  const known = { ...target, version: gitVersion, user, missingRights };
  return missingRights.length > 0 ? known : { ...known, found: await readResources(kubectl, target) };
}

async function readResources(
  kubectl: Kubectl,
  { namespace }: HelmTarget,
): Promise<NonNullable<InstallSnapshot['found']>> {
  const [ofCluster, deployments, printed] = await Promise.all([
    kubectl.list<FoundResource>(CLUSTER_TYPES),
    kubectl.list<FoundResource>(['deployments.apps'], '--selector', 'app.kubernetes.io/name=flyball'),
    kubectl.run('get', NAMESPACED_TYPES.join(','), '--namespace', namespace, '-o', 'json'),
  ]);
  const { items } = JSON.parse(printed) as { readonly items: readonly FoundResource[] };
  // The cast is safe: the API server sets `kind`.
  const ofKind = <Item>(kind: string) =>
    items.filter((each) => each.kind === kind) as readonly unknown[] as readonly Item[];
  const isOpen = ofCluster.some(
    ({ kind, metadata }) =>
      kind === 'Namespace' && metadata.name === namespace && !metadata.deletionTimestamp,
  );
  return {
    resources: [...ofCluster, ...deployments],
    claims: ofKind<FoundResource>('PersistentVolumeClaim'),
    networkPolicies: ofKind<FoundResource>('NetworkPolicy'),
    quotas: ofKind<CountedQuota>('ResourceQuota'),
    limitRanges: ofKind<LimitRange>('LimitRange'),
    podDenial: isOpen ? await tryPod(kubectl, namespace) : undefined,
  };
}

async function findMissingRights(kubectl: Kubectl, { namespace }: HelmTarget): Promise<readonly string[]> {
  const rights = [
    ...CHART_TYPES.cluster.map((type) => toRight('create', type)),
    // Helm keeps its release in a Secret.
    ...[...CHART_TYPES.namespaced, 'secrets'].map((type) => toRight('create', type, namespace)),
    // The `escalate` and `bind` verbs are required. Without them, users can grant only permissions that they already
    // have, and no user has permissions on Flyball's policies before installation.
    ...['escalate', 'bind'].map((verb) => toRight(verb, `clusterroles.${RBAC}`)),
  ];
  const items = rights.map((resourceAttributes) => ({
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SelfSubjectAccessReview',
    spec: { resourceAttributes },
  }));
  const printed = await create(
    kubectl,
    { apiVersion: 'v1', kind: 'List', items },
    '-o',
    'jsonpath={.status.allowed} ',
  );
  const allowed = printed.trim().split(/\s+/);
  return rights.filter((_, at) => allowed[at] !== 'true').map(({ verb, resource }) => `${verb} ${resource}`);
}

function toRight(verb: string, type: string, namespace?: string) {
  const [resource, ...group] = type.split('.');
  return { verb, resource, group: group.join('.'), namespace };
}

/** A placeholder, because the real image is not known yet. */
const ANY_IMAGE = 'image-of-flyball';

/**
 * Dry-run denials to ignore. Quota denials are ignored because quotas are checked for all pods together. The other
 * denials are ignored because the dry run uses different permissions, a different image and a different service account
 * than the real pods.
 */
const IGNORED_DENIALS = new RegExp(
  `quota: |cannot create resource|${ANY_IMAGE}|serviceaccount "default" not found`,
);

/**
 * Dry-runs the creation of a pod that resembles an operator pod. Resolves to the denial reason, or to undefined if the
 * pod is accepted.
 */
async function tryPod(kubectl: Kubectl, namespace: string): Promise<string | undefined> {
  const labels = { 'app.kubernetes.io/name': 'flyball', 'flyball.dev/inject': 'disabled' };
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { generateName: 'flyball-', namespace, labels },
    spec: { containers: [{ name: 'operator', image: `${ANY_IMAGE}:1`, ...OPERATOR_CONTAINER }] },
  };
  try {
    await create(kubectl, pod, '--dry-run=server');
    return undefined;
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    return IGNORED_DENIALS.test(error.message) ? undefined : error.message.replace(/^.*?"STDIN": /, '');
  }
}

/** The operator container fields that matter to admission control. A test compares them with the chart. */
export const OPERATOR_CONTAINER = {
  resources: OPERATOR_RESOURCES,
  securityContext: {
    runAsNonRoot: true,
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
    seccompProfile: { type: 'RuntimeDefault' },
  },
} as const;

function create(kubectl: Kubectl, resource: object, ...words: readonly string[]): Promise<string> {
  // Disable validation, because kubectl would need to list CustomResourceDefinitions, and the user may lack that
  // permission.
  return kubectl.runWith(JSON.stringify(resource), ['create', '--validate=false', '-f', '-', ...words]);
}
