// Checks that the operators keep up with their sidecars.

import { toDuration } from '../../core/common/duration.ts';
import { readAmount, writeAmount } from '../../operator/inject/quantity.ts';
import type { Check, CheckFinding } from './check.ts';
import { helmUpgrade, operatorPods, operatorsOf } from './components.ts';
import type { PodResource, WorkloadResource } from './resources.ts';

/** A shorter overload, such as during a rollout, needs no change. */
const MIN_DURATION_MS = 60_000;

/** In millicores. An operator cannot use much more than one core. */
const CORE = 1_000;

const RUNBOOK = 'docs/help/runbook.md#flyballoverloaded';

/** Reports the slowest overloaded operator of each installation. */
export const OPERATOR_OVERLOADED: Check = {
  name: 'operator-overloaded',
  title:
    "An operator's replies to sidecars have been slow for at least a minute: calls under shared limits " +
    'may wait or be denied.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsOf(cluster).flatMap((operator) => {
      const overloaded = operatorPods(cluster, operator).flatMap((pod) => {
        const name = `${pod.metadata.namespace}/${pod.metadata.name}`;
        const overload = cluster.replicas.find((replica) => replica.pod === name)?.control?.overload;
        return overload === undefined || overload.durationMs < MIN_DURATION_MS
          ? []
          : [{ pod, name, ...overload }];
      });
      const [slowest] = overloaded.toSorted((a, b) => b.delayMs - a.delayMs);
      if (slowest === undefined) return [];
      const { pod, name, durationMs, delayMs } = slowest;
      const problem = `the operator has been overloaded for ${toDuration(durationMs)}, and replies at least ${delayMs} ms late`;
      return [{ where: `pod ${name}`, problem, ...toFix(operator, pod) }];
    }),
};

/** Reads the resources from the pod, because a LimitRange may have added a limit that the Deployment lacks. */
function toFix(operator: WorkloadResource, pod: PodResource): Pick<CheckFinding, 'fix' | 'note'> {
  const resources = pod.spec.containers.find(({ name }) => name === 'operator')?.resources;
  const request = readAmount('cpu', resources?.requests?.cpu) ?? 0;
  if (request >= CORE)
    return {
      note: `it already has a whole core, and another replica helps only with several policies: ${RUNBOOK}`,
      fix: helmUpgrade(operator, `replicas=${(operator.spec.replicas ?? 1) + 1}`),
    };
  const raised = Math.min(CORE, Math.max(CORE / 2, 2 * request));
  const values = [`resources.requests.cpu=${writeAmount('cpu', raised)}`];
  if ((readAmount('cpu', resources?.limits?.cpu) ?? CORE) < CORE) values.push('resources.limits.cpu=1');
  return {
    note: `the fix restarts the operators; if they are not short of CPU, see ${RUNBOOK}`,
    fix: helmUpgrade(operator, values.join(',')),
  };
}
