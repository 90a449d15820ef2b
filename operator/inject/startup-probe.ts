// The startup probe of a sidecar. Kubelet reports each probe that fails as a Warning event, and asks before a process can listen. So this
// one waits, inside the container.

import { GRPC_PORT } from '../../wire/ports.ts';

/** Where images of Flyball have it: scripts/image/node-layer.ts. */
const NODE = '/usr/local/bin/node';

/** The port that a sidecar opens last. It needs nothing of Flyball, so the image can be replaced by any other version. */
const WAIT = `(function wait() { net.connect(${GRPC_PORT}, '127.0.0.1', () => process.exit()).on('error', () => setTimeout(wait, 50)) })()`;

/** Succeeds once calls are taken. The sidecar waits at most 5 s for its first policies, so no agent waits for a control plane. */
export const STARTUP_PROBE = {
  exec: { command: [NODE, '--eval', WAIT] },
  periodSeconds: 1,
  timeoutSeconds: 60,
  failureThreshold: 3,
};
