// The startup probe of a sidecar. Kubelet probes before a process can listen, and reports each failure as a Warning
// event. So this probe waits inside the container.

import { GRPC_PORT } from '../../wire/ports.ts';

/** The path of Node in Flyball's images: scripts/image/node-layer.ts. */
const NODE = '/usr/local/bin/node';

/**
 * Waits for the port that a sidecar opens last. The script uses no Flyball code, so it works with any image version.
 */
const WAIT = `(function wait() { net.connect(${GRPC_PORT}, '127.0.0.1', () => process.exit()).on('error', () => setTimeout(wait, 50)) })()`;

/**
 * Succeeds once the sidecar accepts calls. The sidecar waits at most 5 s for policies, so agents start without a
 * control plane.
 */
export const STARTUP_PROBE = {
  exec: { command: [NODE, '--eval', WAIT] },
  periodSeconds: 1,
  timeoutSeconds: 60,
  failureThreshold: 3,
};
