// Checks for pods that should have a sidecar but do not.

import { didYouMean } from '../../core/policy/did-you-mean.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { type Injection, injectSidecar, UNGOVERNED } from '../../operator/inject/injection.ts';
import type { InjectionSettings } from '../../operator/inject/injection-settings.ts';
import type { Pod } from '../../operator/inject/pod.ts';
import { POD_KEYS, readPodKey } from '../../operator/inject/pod-keys.ts';
import type { AgentPod } from '../../operator/kube/pods/agent-pod.ts';
import { readPodRole } from '../../operator/kube/pods/pod-role.ts';
import { isAgent } from '../../operator/kube/status/pod-selection.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import {
  byWorkload,
  countPods,
  enforcingPods,
  fencesOf,
  livePods,
  operatorsOf,
  orNetworkPolicy,
  type PodGroup,
  restartOf,
} from './components.ts';
import { selectingPolicies } from './policy-pods.ts';
import type { PodResource } from './resources.ts';

const LABEL = POD_KEYS.injectLabel.key;

const REPLACES_PODS =
  'only new pods get a sidecar, so the fix terminates the existing pods; a Job counts that as a failure';

/** A label key within this edit distance of a Flyball label key is considered a typo. */
const MAX_EDITS = 4;

const misspelt: Check = {
  name: 'label-misspelt',
  title: `A label looks like a misspelling of \`${LABEL}=enabled\`: pods in the namespace get no sidecar.`,
  severity: 'mistake',
  find: ({ namespaces }) =>
    namespaces.flatMap(({ metadata: { name, labels = {} } }) => {
      const wrong = misspeltLabel(labels);
      if (wrong === undefined) return [];
      return [
        {
          where: `namespace ${name}`,
          problem: `the label ${wrong}=${labels[wrong]} has no effect`,
          fix: `kubectl label namespace ${name} ${wrong === LABEL ? '--overwrite' : `${wrong}-`} ${LABEL}=enabled`,
        },
      ];
    }),
};

const notLabelled: Check = {
  name: 'namespace-not-labelled',
  title:
    'A policy selects pods that are not labelled for injection and have no sidecar: the policy does not apply to them.',
  severity: 'mistake',
  find: (cluster) => {
    const selected = new Set(
      selectingPolicies(cluster).flatMap(({ pods }) => pods.map((pod) => `${pod.namespace}/${pod.name}`)),
    );
    const pods = ungoverned(cluster).filter(({ metadata: { namespace, name, labels, annotations } }) => {
      const labelSets = [labels, annotations, labelsOf(cluster, namespace)];
      return selected.has(`${namespace}/${name}`) && labelSets.every((set) => set?.[LABEL] === undefined);
    });
    return [...new Set(pods.map(({ metadata }) => metadata.namespace))].map((namespace) => {
      const here = pods.filter(({ metadata }) => metadata.namespace === namespace);
      return {
        where: `namespace ${namespace}`,
        problem: `policies select ${countPods(here)} without a sidecar, and the namespace has no ${LABEL} label`,
        note: REPLACES_PODS,
        fix: `kubectl label namespace ${namespace} ${LABEL}=enabled && ${byWorkload(here).map(restartOf).join(' && ')}`,
      };
    });
  },
};

const olderThanLabel: Check = {
  name: 'pods-not-restarted',
  title:
    'Pods started before their namespace was labelled, or while no operator was running: they have no sidecar.',
  severity: 'mistake',
  find: (cluster) =>
    byWorkload(ungoverned(cluster).filter((pod) => decide(cluster, pod).kind === 'injected')).map(
      (group) => ({
        where: `${group.workload} in ${group.namespace}`,
        problem: `${countPods(group.pods)} started without a sidecar, although injection is enabled for the namespace or pod`,
        note: `${REPLACES_PODS}${orNetworkPolicy(cluster, operatorsOf(cluster)[0]?.metadata.namespace)}`,
        fix: restartOf(group),
      }),
    ),
};

const skipped: Check = {
  name: 'pods-skipped',
  title:
    'Sidecar injection is enabled but not possible: pods use `hostNetwork`, or have an invalid annotation.',
  severity: 'mistake',
  find: (cluster) =>
    byWorkload(ungoverned(cluster)).flatMap((group) => {
      const injection = decide(cluster, group.pods[0]);
      const reason =
        injection.kind === 'skipped' && injection.warnings.length > 0
          ? injection.reason
          : injection.kind === 'refused' && injection.problem;
      if (reason === false) return [];
      return [
        {
          where: `${group.workload} in ${group.namespace}`,
          problem: `cannot inject a sidecar into ${countPods(group.pods)}: ${reason}`,
          note: `correct the pod template, or label the pods ${LABEL}=disabled`,
          fix: `kubectl edit ${group.workload} -n ${group.namespace}`,
        },
      ];
    }),
};

const ungovernedCalls: Check = {
  name: 'calls-ungoverned',
  title: 'Pods have a sidecar, but some of their calls bypass it.',
  severity: 'mistake',
  find: (cluster) =>
    byWorkload(
      livePods(cluster).filter(({ metadata }) => metadata.annotations?.[UNGOVERNED] !== undefined),
    ).map((group) => ({
      where: `${group.workload} in ${group.namespace}`,
      problem: `calls from ${countPods(group.pods)} bypass the sidecar: ${group.pods[0].metadata.annotations?.[UNGOVERNED]}`,
      ...(group.workload.startsWith('pod/') && {
        note: 'then recreate the pod, so that it is injected again',
      }),
      fix: `kubectl edit ${group.workload} -n ${group.namespace}`,
    })),
};

const agentsOptedOut: Check = {
  name: 'agents-opted-out',
  title:
    "Pods that a policy selects have opted out of injection, so their calls are not limited. They appear to be agents, because they set a provider's environment variable.",
  severity: 'mistake',
  find: (cluster) =>
    byWorkload(optedOut(cluster, isAgent)).map((group) =>
      toOptIn(group, "with a provider's environment variable"),
    ),
};

const unknownOptedOut: Check = {
  name: 'pods-opted-out',
  title:
    'Pods under a policy have opted out of injection. They may be agents, as their `envFrom` could supply an API key.',
  severity: 'risk',
  find: (cluster) =>
    byWorkload(
      optedOut(cluster, (pod) => !isAgent(pod)).filter(({ spec }) =>
        spec.containers.some(({ envFrom }) => (envFrom ?? []).length > 0),
      ),
    ).map((group) => toOptIn(group, "whose envFrom may contain a provider's API key")),
};

export const INJECTION_CHECKS: readonly Check[] = [
  ...[misspelt, notLabelled, olderThanLabel, skipped, ungovernedCalls],
  ...[agentsOptedOut, unknownOptedOut],
];

/** The live pods that opted out of a policy, and that pass the filter. */
function optedOut(cluster: ClusterSnapshot, filter: (pod: AgentPod) => boolean): readonly PodResource[] {
  const pods = selectingPolicies(cluster).flatMap((selection) => selection.optedOut.filter(filter));
  const names = new Set(pods.map(({ namespace, name }) => `${namespace}/${name}`));
  return livePods(cluster).filter(({ metadata }) => names.has(`${metadata.namespace}/${metadata.name}`));
}

function toOptIn(group: PodGroup, evidence: string): CheckFinding {
  return {
    where: `${group.workload} in ${group.namespace}`,
    problem: `policies select ${countPods(group.pods)} ${evidence} that opted out of the sidecar`,
    note: 'the fix replaces the pods; to exempt them instead, exclude them from the policy selectors; a namespace with the label flyball.dev/enforce=true rejects such pods',
    fix: optInCommandOf(group),
  };
}

/** Returns the command that opts pods in. A pod label also overrides the namespace label. */
function optInCommandOf(group: PodGroup): string {
  const target = `${group.workload} -n ${group.namespace}`;
  const metadata = { labels: { [LABEL]: 'enabled' }, annotations: { [POD_KEYS.inject.key]: null } };
  const patch = (body: object): string => `kubectl patch ${target} --type=merge -p '${JSON.stringify(body)}'`;
  if (group.workload.startsWith('pod/')) return `${patch({ metadata })} && ${restartOf(group)}`;
  return /^(?:deployment|statefulset|daemonset)\//.test(group.workload)
    ? patch({ spec: { template: { metadata } } })
    : `kubectl edit ${target}`;
}

function misspeltLabel(labels: LabelSet): string | undefined {
  if (labels[LABEL] !== undefined)
    return readPodKey(POD_KEYS.injectLabel, labels)?.kind === 'invalid' ? LABEL : undefined;
  return Object.keys(labels).find((key) => didYouMean(key, [LABEL], MAX_EDITS) !== undefined);
}

/**
 * Returns the live pods that have no sidecar. Flyball's own pods, databases and callers of gateways are excluded,
 * because they do not need one.
 */
function ungoverned(cluster: ClusterSnapshot): readonly PodResource[] {
  const governed = new Set(enforcingPods(cluster).map(({ pod }) => pod));
  const own = new Set(operatorsOf(cluster).map(({ metadata }) => metadata.namespace));
  return livePods(cluster).filter(
    (pod) =>
      !governed.has(pod) &&
      !own.has(pod.metadata.namespace) &&
      !['database', 'gateway-caller'].includes(readPodRole(pod)),
  );
}

/**
 * Returns the injection decision that the webhook would make for the pod now. The injection settings do not affect the
 * result.
 */
export function decide(cluster: ClusterSnapshot, pod: Pod): Injection {
  const namespace = pod.metadata?.namespace ?? '';
  const injectsByDefault = fencesOf(cluster).has(namespace);
  return injectSidecar(
    pod,
    { namespace, namespaceLabels: labelsOf(cluster, namespace), injectsByDefault },
    SETTINGS,
  );
}

function labelsOf({ namespaces }: ClusterSnapshot, namespace: string | undefined): LabelSet {
  return namespaces.find(({ metadata }) => metadata.name === namespace)?.metadata.labels ?? {};
}

const SETTINGS: InjectionSettings = {
  image: '',
  imagePullPolicy: 'IfNotPresent' as const,
  control: [],
  uid: 1,
  cpu: '1',
  cpuLimit: undefined,
  memory: '1',
  memoryLimit: '1',
  providers: PROVIDERS,
  otlpEndpoint: undefined,
  otlpSignals: 'all' as const,
  traceRatio: undefined,
  capture: 'off',
  agentNames: 'stable',
  startupWait: 'probe',
  // This value does not matter: the checks only need to know whether a pod would get a sidecar.
  lateContainers: 'skip',
};
