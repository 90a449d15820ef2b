// `kubectl flyball inject -f FILE`: adds the sidecar to workloads, with the settings of the cluster's installation.

import type { LabelSet } from '../../core/policy/value/selector.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import {
  boundsIn,
  type LimitRange,
  type NamespaceBounds,
  type ResourceQuota,
} from '../../operator/inject/namespace-bounds.ts';
import { readUidRange } from '../../operator/inject/sidecar-uid.ts';
import type { LabelledResource } from '../doctor/resources.ts';
import { INJECT_FILE, injectFile } from '../inject/inject.ts';
import { clusterCommand } from './cluster-command.ts';
import { findInstallation, injectionOf } from './installation.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';

export const clusterInject = clusterCommand({
  name: 'inject',
  summary: 'inject the sidecar into workloads before they are applied',
  group: 'operate',
  exitCodes: { 1: 'the file is invalid, or a workload was rejected' },
  usage: ['inject -f FILE|- [-n NAMESPACE]'],
  description:
    'Reads workloads and prints them with the sidecar injected, as the webhook does in a labelled namespace. It uses the\n' +
    "installation's image and settings, and the labels, LimitRanges and quotas of the namespaces in the cluster.",
  examples: [['kubectl flyball inject -f agent.yaml | kubectl apply -f -', 'inject without the webhook']],
  table: { file: INJECT_FILE, namespace: NAMESPACE_SETTING, ...KUBECTL_SETTINGS },
  positionals: { max: 0, hint: (word) => `To read a file, use -f ${word}` },
  run: async ({ settings, terminal }) => {
    const { file } = settings;
    if (file === undefined)
      throw new Problem('INVALID', 'missing -f FILE. For example: inject -f agent.yaml');
    const kubectl = new Kubectl(settings);
    const [installation, namespaces, bounds, current] = await Promise.all([
      findInstallation(kubectl),
      kubectl.list<LabelledResource & { readonly metadata: { readonly annotations?: LabelSet } }>([
        'namespaces',
      ]),
      readBounds(kubectl),
      settings.namespace ?? kubectl.currentNamespace(),
    ]);
    const byName = new Map(namespaces.map(({ metadata }) => [metadata.name, metadata]));
    return injectFile(file, terminal, {
      settings: injectionOf(installation),
      placeOf: (namespace = current) => ({
        namespace,
        namespaceLabels: byName.get(namespace)?.labels ?? {},
        uidRange: readUidRange(byName.get(namespace)?.annotations),
        bounds: boundsIn(namespace, bounds),
      }),
    });
  },
});

/**
 * Reads LimitRanges and ResourceQuotas from all namespaces. A list is empty if the user lacks permission to read it.
 */
async function readBounds(kubectl: Kubectl): Promise<NamespaceBounds> {
  const [limitRanges, resourceQuotas] = await Promise.all([
    kubectl.list<LimitRange>(['limitranges']).catch(() => []),
    kubectl.list<ResourceQuota>(['resourcequotas']).catch(() => []),
  ]);
  return { limitRanges, resourceQuotas };
}
