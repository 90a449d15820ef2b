// Listening on a TCP port.

import { type AddressInfo, BoundSocket, isIPv4, type ListenOptions, type Server } from 'node:net';

/**
 * Starts listening, and resolves to the port in use; port 0 picks a free one. The host * means every address, including
 * IPv6 if available.
 *
 * @throws The system error (EADDRINUSE, EACCES) if it cannot listen.
 */
export async function listen(server: Server, host: string, port: number): Promise<number> {
  try {
    // Bind the socket directly. If `listen` is given a host, Node compiles its IPv6 regular expression, which
    // permanently uses up to 2 MiB.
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
      resolve((server.address() as AddressInfo).port); // The cast is safe: a TCP server's address always has a port.
    });
  });
}
