// Forwards the health port of one ready operator to this machine.

import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { OPERATOR_PORTS } from '../doctor/components.ts';
import { findInstallation } from './installation.ts';
import type { Kubectl } from './kubectl.ts';
import { PortForward } from './port-forward.ts';

/**
 * Finds a ready operator, and calls `callback` with its health address and NAMESPACE/NAME. If the user lacks permission
 * to find or reach an operator, `ifForbidden` is called instead.
 *
 * @throws Problem (UNAVAILABLE) if no operator is ready.
 */
export async function withReadyOperator<T>(
  kubectl: Kubectl,
  callback: (health: URL, pod: string) => Promise<T>,
  ifForbidden: (message: string) => Promise<T> = throwForbidden,
): Promise<T> {
  let opened: Awaited<ReturnType<typeof open>>;
  try {
    opened = await open(kubectl);
  } catch (error) {
    const { message } = toProblem(error);
    if (/forbidden/i.test(message)) return ifForbidden(message);
    throw error;
  }
  try {
    return await callback(opened.forward.addressOf(OPERATOR_PORTS.health), opened.pod);
  } finally {
    opened.forward.close();
  }
}

async function open(kubectl: Kubectl): Promise<{ readonly forward: PortForward; readonly pod: string }> {
  const { pods } = await findInstallation(kubectl);
  const pod = pods.find(({ status }) => status?.containerStatuses?.every(({ ready }) => ready));
  if (pod === undefined)
    throw new Problem('UNAVAILABLE', 'no operator is ready: run kubectl flyball doctor to find the cause');
  const { namespace, name } = pod.metadata;
  const forward = await PortForward.open(kubectl, { namespace, name, ports: [OPERATOR_PORTS.health] });
  return { forward, pod: `${namespace}/${name}` };
}

function throwForbidden(message: string): never {
  throw new Problem(
    'FORBIDDEN',
    `this command requires permission to port-forward to an operator: ask a cluster administrator (${message})`,
  );
}
