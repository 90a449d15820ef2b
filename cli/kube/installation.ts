// Finds the installation of Flyball in a cluster.

import { Problem } from '../../lib/runtime/problem.ts';
import { readSettings } from '../../lib/runtime/settings.ts';
import {
  INJECTION_SETTINGS,
  type InjectionSettings,
  toInjectionSettings,
} from '../../operator/inject/injection-settings.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { operatorPods, operatorsOf, variableOf } from '../doctor/components.ts';
import type { PodResource, WebhookConfiguration, WorkloadResource } from '../doctor/resources.ts';
import type { Kubectl } from './kubectl.ts';

const WEBHOOKS = 'mutatingwebhookconfigurations.admissionregistration.k8s.io';
const OPERATORS = ['--selector', 'app.kubernetes.io/name=flyball,app.kubernetes.io/component=operator'];

export type Installation = {
  readonly operator: WorkloadResource;
  readonly pods: readonly PodResource[];
};

/**
 * Finds the cluster's installation.
 *
 * @throws Problem if there is none or more than one, or if kubectl fails.
 */
export async function findInstallation(kubectl: Kubectl): Promise<Installation> {
  const found = await kubectl.list<WorkloadResource & PodResource>(
    ['deployments.apps', 'pods'],
    ...OPERATORS,
  );
  const { deployments, pods } = {
    deployments: found.filter(({ kind }) => kind === 'Deployment'),
    pods: found.filter(({ kind }) => kind === 'Pod'),
  };
  // If the user lacks permission to list webhook configurations, the operator is identified by its labels alone.
  const webhookConfigurations = await kubectl.list<WebhookConfiguration>([WEBHOOKS]).catch(() => []);
  const [operator, another] = operatorsOf({ deployments, webhookConfigurations });
  if (operator === undefined || another !== undefined) {
    const problem =
      operator === undefined
        ? 'Flyball is not installed in this cluster'
        : 'Flyball is installed twice in this cluster';
    throw new Problem('NOT_FOUND', `${problem}: run kubectl flyball doctor for the fix`);
  }
  return { operator, pods: operatorPods({ pods }, operator) };
}

/**
 * Returns the installation's sidecar injection settings.
 *
 * @throws Problem (INVALID) if a setting is missing.
 */
export function injectionOf({ operator }: Installation): InjectionSettings {
  const env = { get: (name: string) => variableOf(operator, name) };
  const read = readSettings(INJECTION_SETTINGS, { flag: { get: () => undefined }, env });
  if (read.kind === 'invalid')
    throw new Problem('INVALID', `the operator is misconfigured: ${read.problems.join('; ')}`);
  return toInjectionSettings(read.settings, PROVIDERS);
}
