// The control port of a hub: it serves clusters, and rejects sidecars.

import { status } from '@grpc/grpc-js';
import { MAX_DRAW_BYTES } from '../../lib/wire/draw-message.ts';
import { type DrawServer, serveDraw, serveStops } from '../clusters/draw-server.ts';
import type { ControlEndpoint } from './control-server.ts';
import type { SidecarServer } from './sidecar-server.ts';

const IS_A_HUB = "this control plane is a hub: set --control to a cluster's control plane";

/** Passes the requests of clusters to `draws`. The replica's `sidecars` server stays idle, but must be closed too. */
export function openHubEndpoint(draws: DrawServer, sidecars: Pick<SidecarServer, 'close'>): ControlEndpoint {
  return {
    options: {
      'grpc.max_receive_message_length': MAX_DRAW_BYTES,
      // Clusters send nothing between their requests, so the hub pings them.
      'grpc.keepalive_time_ms': 10_000,
      'grpc.keepalive_timeout_ms': 5_000,
    },
    handlers: {
      connect: (call) => call.emit('error', { code: status.PERMISSION_DENIED, details: IS_A_HUB }),
      draw: (call, respond) => void serveDraw(draws, call, respond),
      syncStops: (call, respond) => void serveStops(draws, call, respond),
    },
    close: () => sidecars.close(),
  };
}
