// Changes to the healthy cluster that several tests of the doctor make.

import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import { diagnose } from '../../../cli/doctor/checks.ts';
import { agentPod, limitOf, ownPod, policyOf, replicaOf } from './healthy-cluster.ts';

export const [OPERATOR, ETCD, AGENT] = [ownPod('operator'), ownPod('etcd'), agentPod()];

export function namespaceWith(labels: Readonly<Record<string, string>>): Partial<ClusterSnapshot> {
  const metadata = { name: 'agents', labels: { 'kubernetes.io/metadata.name': 'agents', ...labels } };
  return { namespaces: [{ metadata }] };
}

export function policies(...given: ClusterSnapshot['policies']): Partial<ClusterSnapshot> {
  return { policies: given };
}

export function confirmed(lastConfirmedTime: string): ClusterSnapshot['policies'][number] {
  return policyOf('review', { limits: [limitOf('calls', 600)] }, { status: { lastConfirmedTime } });
}

/** A replica that has not seen the sidecar agents/lost for `missingMs`. */
export function missing(missingMs: number): ClusterSnapshot['replicas'][number] {
  return replicaOf({ store: 'well', missing: [{ namespace: 'agents', name: 'lost', missingMs }] });
}

/** The doctor's findings, each as one line. */
export function lines(cluster: ClusterSnapshot): string[] {
  return diagnose(cluster).map(
    ({ check, where, problem, note, fix }) => `${check} ${where}: ${problem}. ${note ?? ''}. ${fix}`,
  );
}
