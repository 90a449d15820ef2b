// Reads the cluster state needed to plan an uninstall.

import { mapOf } from '../../../core/common/plain-value.ts';
import { conditionOf, type Resource } from '../../../operator/kube/api/resource.ts';
import { POLICY_PLURALS } from '../../../operator/kube/policies/policy-resource.ts';
import { UNINSTALLED } from '../../../operator/kube/status/uninstalled-status.ts';
import type { LabelledResource, PodResource, WebhookConfiguration } from '../../doctor/resources.ts';
import type { Kubectl } from '../kubectl.ts';
import type { Controller, RemovalSurvey } from './removal-plan.ts';

export const WEBHOOK_TYPE = 'mutatingwebhookconfigurations.admissionregistration.k8s.io';
export const BINDING_TYPE = 'validatingadmissionpolicybindings.admissionregistration.k8s.io';
export const NETWORK_POLICY_TYPE = 'networkpolicies.networking.k8s.io';

const CONTROLLERS = [
  'deployments.apps',
  'statefulsets.apps',
  'daemonsets.apps',
  'replicasets.apps',
  'replicationcontrollers',
];

/**
 * Reads the relevant resources.
 *
 * @throws Problem if kubectl fails.
 */
export async function surveyCluster(kubectl: Kubectl): Promise<RemovalSurvey> {
  const [namespaces, pods, controllers, webhookConfigurations, bindings, networkPolicies, policies] =
    await Promise.all([
      kubectl.list<LabelledResource>(['namespaces']),
      kubectl.list<PodResource>(['pods']),
      kubectl.list<Controller>(CONTROLLERS),
      kubectl.list<WebhookConfiguration>([WEBHOOK_TYPE]),
      kubectl.list<LabelledResource>([BINDING_TYPE]),
      kubectl.list<LabelledResource>([NETWORK_POLICY_TYPE]),
      findStalePolicies(kubectl),
    ]);
  return { namespaces, pods, controllers, webhookConfigurations, bindings, networkPolicies, policies };
}

/**
 * Finds the policies that have not yet been marked as uninstalled in their status. The CRDs may already have been
 * deleted.
 */
export async function findStalePolicies(kubectl: Kubectl): Promise<readonly Resource[]> {
  const types = Object.values(POLICY_PLURALS).map((plural) => `${plural}.flyball.dev`);
  const defined = await kubectl.run(
    'get',
    'customresourcedefinitions',
    ...types,
    '--ignore-not-found',
    '-o',
    'name',
  );
  const known = types.filter((type) => defined.includes(`/${type}`));
  const policies = known.length === 0 ? [] : await kubectl.list<Resource>(known);
  return policies.filter(({ status }) => conditionOf(mapOf(status), 'Enforced').reason !== UNINSTALLED);
}
