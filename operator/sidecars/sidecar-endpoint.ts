// The control port of a cluster's control plane: it serves sidecars, and rejects other clusters.

import { status } from '@grpc/grpc-js';
import { toProblem } from '../../lib/runtime/problem.ts';
import { MAX_REQUEST_BYTES } from '../../lib/wire/report-message.ts';
import type { ControlEndpoint } from './control-server.ts';
import type { SidecarAccess } from './sidecar-access.ts';
import type { SidecarServer } from './sidecar-server.ts';
import type { ConnectCall } from './sidecar-stream.ts';
import type { SilenceWatch } from './silence-watch.ts';

const NOT_A_HUB = 'this control plane is not a hub: start it with --clusters';

/** Passes the streams of authenticated sidecars to `server`. Closing the endpoint also closes `silence`. */
export function openSidecarEndpoint(
  server: SidecarServer,
  access: SidecarAccess,
  silence: SilenceWatch,
): ControlEndpoint {
  const connect = async (call: ConnectCall): Promise<void> => {
    try {
      server.connect(call, await access.identify(call.metadata));
    } catch (error) {
      const { meaning, message } = toProblem(error);
      call.emit('error', { code: meaning.grpcCode, details: message });
    }
  };
  return {
    options: { 'grpc.max_receive_message_length': MAX_REQUEST_BYTES },
    handlers: {
      connect: (call) => void connect(call),
      draw: (_call, respond) => respond({ code: status.PERMISSION_DENIED, details: NOT_A_HUB }),
      syncStops: (_call, respond) => respond({ code: status.PERMISSION_DENIED, details: NOT_A_HUB }),
    },
    close: () => {
      silence.close();
      return server.close();
    },
  };
}
