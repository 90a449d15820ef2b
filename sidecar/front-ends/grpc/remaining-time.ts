// The deadline of an RPC.

import type { Deadline } from '@grpc/grpc-js';

/**
 * The time until the caller's deadline; Infinity if it has none. grpc-js truncates the timeout to a 32-bit integer, so
 * an RPC whose deadline is more than 24.8 days away can fail immediately.
 */
export function remainingMsOf(rpc: { getDeadline(): Deadline }): number {
  // biome-ignore lint/plugin: the gRPC library computes a deadline on the real clock.
  return Number(rpc.getDeadline()) - Date.now();
}
