// Plans the removal of Flyball from a cluster, and lists the pods that users must restart themselves.

import type { V1DeploymentSpec, V1StatefulSetSpec } from '@kubernetes/client-node';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { FENCE_POLICY } from '../../../lib/agent-env/fence.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Json, PodMetadata } from '../../../operator/inject/pod.ts';
import { POD_KEYS, readInjectLabel } from '../../../operator/inject/pod-keys.ts';
import { SIDECAR } from '../../../operator/inject/sidecar-container.ts';
import type { Resource } from '../../../operator/kube/api/resource.ts';
import { byWorkload, governedPods, isOurs, operatorsOf, type PodGroup } from '../../doctor/components.ts';
import type {
  LabelledResource,
  PodResource,
  WebhookConfiguration,
  WorkloadResource,
} from '../../doctor/resources.ts';

/** A workload that creates pods from a template. */
export type Controller = WorkloadResource &
  Json<{ metadata: PodMetadata }> &
  Json<{ spec: Pick<V1DeploymentSpec, 'paused'> & Pick<V1StatefulSetSpec, 'updateStrategy'> }>;

/** The resources that a removal is planned from. Each has its `kind`. */
export type RemovalSurvey = {
  readonly namespaces: readonly LabelledResource[];
  readonly pods: readonly PodResource[];
  readonly controllers: readonly Controller[];
  readonly webhookConfigurations: readonly WebhookConfiguration[];
  /** The bindings of admission policies. */
  readonly bindings: readonly LabelledResource[];
  readonly networkPolicies: readonly LabelledResource[];
  readonly policies: readonly Resource[];
};

/**
 * `rollout`: the controller replaces the pods. `delete`: the pods are deleted one by one, and the controller creates
 * new ones.
 */
export type Restart = PodGroup & { readonly way: 'rollout' | 'delete' };

export type RemovalPlan = {
  /** Each namespace with the keys of the labels to remove. */
  readonly namespaces: readonly { readonly name: string; readonly labels: readonly string[] }[];
  /**
   * The names of the webhook configurations. They are deleted before any pod restarts, so that a pod with its own
   * injection label does not get a sidecar again.
   */
  readonly webhookConfigurations: readonly string[];
  /** The names of the bindings of Flyball's admission policies, which would reject the restarted pods. */
  readonly bindings: readonly string[];
  /** The fenced namespaces, in which a pod without a sidecar would reach nothing. */
  readonly fences: readonly string[];
  readonly restarts: readonly Restart[];
  /** Pods that keep their sidecar. `why` gives the cause and the fix. */
  readonly kept: readonly (PodGroup & { readonly why: string })[];
  readonly policies: readonly Resource[];
  /**
   * The installation to remove, if any. `release` is undefined if Helm did not install it, or if Flux would reinstall
   * it.
   */
  readonly installation: { readonly namespace: string; readonly release: string | undefined } | undefined;
};

/**
 * The namespace labels to remove. `flyball.dev/enforce` is included because it would reject pods without a sidecar.
 * Opt-out labels are kept for a later installation.
 */
function labelsToRemove(labels: LabelSet): string[] {
  const enforce = 'flyball.dev/enforce';
  return [
    ...(labels[enforce] === 'true' ? [enforce] : []),
    ...(readInjectLabel(labels) ? [POD_KEYS.injectLabel.key] : []),
  ];
}

/**
 * Annotations that make a pod depend on its sidecar. Without the sidecar, the pod's containers would lack an API key or
 * an address.
 */
const NEEDS_SIDECAR = [POD_KEYS.providerKeys.key, POD_KEYS.upstreams.key];

type RemovalAction = Pick<Restart, 'way'> | { readonly why: string };

/**
 * Plans the removal.
 *
 * @throws Problem (CONFLICT) if there are several installations.
 */
export function planRemoval(survey: RemovalSurvey): RemovalPlan {
  const { namespaces, controllers, webhookConfigurations, bindings, networkPolicies, policies } = survey;
  const byName = new Map(
    controllers.map((each) => [
      `${each.metadata.namespace}/${each.kind?.toLowerCase()}/${each.metadata.name}`,
      each,
    ]),
  );
  const groups = byWorkload(governedPods(survey).map(({ pod }) => pod)).map((group) => ({
    ...group,
    ...judge(group, byName.get(`${group.namespace}/${group.workload}`)),
  }));
  return {
    namespaces: namespaces
      .map(({ metadata: { name, labels = {} } }) => ({
        name,
        labels: labelsToRemove(labels),
      }))
      .filter(({ labels }) => labels.length > 0),
    webhookConfigurations: webhookConfigurations.filter(isOurs).map(({ metadata }) => metadata.name),
    bindings: bindings
      .filter(({ metadata }) => metadata.labels?.['app.kubernetes.io/name'] === 'flyball')
      .map(({ metadata }) => metadata.name),
    fences: networkPolicies.flatMap(({ metadata: { name, namespace = '' } }) =>
      name === FENCE_POLICY ? namespace : [],
    ),
    restarts: groups.filter((group) => 'way' in group),
    kept: groups.filter((group) => 'why' in group),
    policies,
    installation: findRelease(survey),
  };
}

function findRelease({ controllers, webhookConfigurations }: RemovalSurvey): RemovalPlan['installation'] {
  const deployments = controllers.filter(({ kind }) => kind === 'Deployment');
  const [operator, another]: readonly Controller[] = operatorsOf({ deployments, webhookConfigurations });
  if (another !== undefined)
    throw new Problem(
      'CONFLICT',
      'Flyball is installed twice in this cluster: run kubectl flyball doctor for the fix',
    );
  if (operator === undefined) return undefined;
  const { namespace = '', labels = {}, annotations = {} } = operator.metadata;
  const isOfFlux = 'helm.toolkit.fluxcd.io/name' in labels;
  return { namespace, release: isOfFlux ? undefined : annotations['meta.helm.sh/release-name'] };
}

function judge({ workload, pods }: PodGroup, controller: Controller | undefined): RemovalAction {
  const [kind] = workload.split('/');
  if (kind === 'pod') return { why: 'no controller would recreate the pod; delete and recreate it manually' };
  if (kind === 'job') return { why: 'a restart would lose its progress; let it finish, or recreate it' };
  if (controller === undefined || controller.metadata.ownerReferences?.some((owner) => owner.controller))
    return { why: 'its controller is not supported; restart it manually' };
  const needed = NEEDS_SIDECAR.find((key) => pods[0].metadata.annotations?.[key] !== undefined);
  if (needed !== undefined)
    return {
      why: `it depends on its sidecar for ${needed}; configure that in its containers, and remove the annotation`,
    };
  return judgeRestart(controller, pods[0].metadata.name);
}

function judgeRestart(controller: Controller, pod: string): RemovalAction {
  const kind = controller.kind?.toLowerCase();
  const { template, paused, updateStrategy } = controller.spec;
  if (template.spec.initContainers?.some(({ name }) => name === SIDECAR))
    return { why: 'the sidecar is part of its pod template; reapply it without kubectl flyball inject' };
  if (kind === 'replicaset' || kind === 'replicationcontroller') return { way: 'delete' };
  if (paused === true)
    return { why: 'its rollout is paused; resume the rollout, and run this command again' };
  if (updateStrategy?.type === 'OnDelete' || (updateStrategy?.rollingUpdate?.partition ?? 0) > 0)
    return {
      why: `its updateStrategy requires manual restarts; delete its pods, such as ${pod}`,
    };
  return { way: 'rollout' };
}
