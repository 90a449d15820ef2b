// The contract of a scan of the command's sockets, which each platform implements.

import type { TcpEndpoint } from '../../../lib/runtime/sockets/endpoint.ts';

/** An outgoing TCP connection. */
export type Connection = { readonly pid: number; readonly program: string; readonly remote: TcpEndpoint };

/**
 * Lists the connections of this process's descendants, and says how long to wait before the next scan. Rejects if the
 * system does not show them.
 */
export type SocketScan = () => Promise<{
  readonly connections: readonly Connection[];
  readonly pauseMs: number;
}>;
