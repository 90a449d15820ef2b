// Listening on a TCP port.

import { type AddressInfo, BoundSocket, isIPv4, type ListenOptions, type Server } from 'node:net';

/**
 * Resolves to the port in use; port 0 picks a free one. The host * means every address, including IPv6 if available.
 * Rejects with the system's error (EADDRINUSE, EACCES).
 */
export async function listen(server: Server, host: string, port: number): Promise<number> {
  try {
    // Given a host, Node compiles its pattern for IPv6 addresses, which takes up to 2 MiB permanently.
    if (isIPv4(host)) return await listenAt(server, new BoundSocket({ host, port }));
  } catch {
    // A bound socket's error may omit the cause or the port. The fallback below produces the standard error.
  }
  return listenAt(server, { port, ...(host !== '*' && { host }) });
}

function listenAt(server: Server, place: BoundSocket | ListenOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(place, () => {
      server.off('error', reject);
      resolve((server.address() as AddressInfo).port); // A server on a port has an address with a port.
    });
  });
}
