// The deadline of an RPC.

import type { Deadline } from '@grpc/grpc-js';

/** The time until the caller's deadline; Infinity if it has none. */
export function remainingMsOf(rpc: { getDeadline(): Deadline }): number {
  // biome-ignore lint/plugin: the gRPC library computes a deadline on the real clock.
  return Number(rpc.getDeadline()) - Date.now();
}
