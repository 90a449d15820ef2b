// Listening on a TCP port.

import type { AddressInfo, Server } from 'node:net';

/**
 * Resolves to the port in use; port 0 picks a free one. The host * means every address, including IPv6 if available.
 * Rejects with the system's error (EADDRINUSE, EACCES).
 */
export function listen(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ port, ...(host !== '*' && { host }) }, () => {
      server.off('error', reject);
      resolve((server.address() as AddressInfo).port); // A server on a port has an address with a port.
    });
  });
}
