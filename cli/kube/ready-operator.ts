// Forwards the health port of one ready operator to this machine.

import { Problem } from '../../runtime/problem.ts';
import { OPERATOR_PORTS } from '../doctor/components.ts';
import { findInstallation } from './installation.ts';
import type { Kubectl } from './kubectl.ts';
import { withPortForward } from './port-forward.ts';

/**
 * Calls `use` with the operator's health address and NAMESPACE/NAME. Rejects with a Problem (UNAVAILABLE) if none is
 * ready.
 */
export async function withReadyOperator<T>(
  kubectl: Kubectl,
  use: (health: URL, pod: string) => Promise<T>,
): Promise<T> {
  const { pods } = await findInstallation(kubectl);
  const pod = pods.find(({ status }) => status?.containerStatuses?.every(({ ready }) => ready));
  if (pod === undefined)
    throw new Problem('UNAVAILABLE', 'no operator is ready: kubectl flyball doctor says why');
  const { namespace, name } = pod.metadata;
  return withPortForward(kubectl, { namespace, name, ports: [OPERATOR_PORTS.health] }, (forward) =>
    use(forward.addressOf(OPERATOR_PORTS.health), `${namespace}/${name}`),
  );
}
