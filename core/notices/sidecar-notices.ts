// Notices about pods that run without the sidecar that they or their namespace request.

import type { Notice, ToCommand } from './notice.ts';
import { summarizeByNamespace } from './storm.ts';

/** A running pod that lacks its sidecar. `owner` is TYPE/NAME, which names the pod itself if it has no controller. */
export type MissedPod = {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly agent: string;
  readonly owner: string;
};

/** One notice for each pod, or a summary for a namespace with many. */
export function toSidecarNotices(pods: readonly MissedPod[], toCommand: ToCommand, wallMs: number): Notice[] {
  const toWayOut = (namespace?: string): string =>
    `Run \`${toCommand('agents', namespace)}\` to list them, and restart their workloads.`;
  return summarizeByNamespace(pods.map(toNotice), { words: 'pods run without a sidecar', toWayOut }, wallMs);
}

function toNotice({ namespace, name, uid, agent, owner }: MissedPod): Notice {
  // Nothing recreates a pod that has no controller. The names of pods and namespaces need no quoting.
  const replace =
    owner === `pod/${name}`
      ? `kubectl get pod ${name} -n ${namespace} -o yaml | kubectl replace --force -f -`
      : `kubectl delete pod ${name} -n ${namespace}`;
  return {
    kind: 'FlyballSidecarMissing',
    labels: { namespace, agent, pod: name },
    occasion: uid,
    cause: `The pod ${name} of the agent ${agent} in the namespace ${namespace} runs without a sidecar, so no limit or stop applies to its calls. It was created before injection was enabled, or while the webhook was missing or had failurePolicy Ignore.`,
    wayOut: `To replace it, run \`${replace}\`.`,
    untilMs: Number.POSITIVE_INFINITY,
  };
}
