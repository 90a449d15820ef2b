// Reserves TCP ports for programs that must be given a port number, or that restart on the same port.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

const LOOPBACK = '127.0.0.1';

/** Outside the ephemeral port range (ip(7), `ip_local_port_range`), so the kernel assigns them to no other process. */
const OWN_PORTS = [20_000, 32_000] as const;

/** Finds a free port, and reserves it as `reservePort` does. */
export async function findFreePort(host = LOOPBACK): Promise<number> {
  for (;;) {
    const port = randomInt(...OWN_PORTS);
    if (await reservePort(port, host)) return port;
  }
}

/** Calls `findFreePort` `count` times. */
export function findFreePorts(count: number, host = LOOPBACK): Promise<readonly number[]> {
  return Promise.all(Array.from({ length: count }, () => findFreePort(host)));
}

/**
 * Reserves a port until this process exits, or resolves to false if it is in use or reserved. The reservation is the
 * UDP port with the same number, so it also holds while no server listens on the TCP port.
 */
export async function reservePort(port: number, host = LOOPBACK): Promise<boolean> {
  const reservation = createSocket('udp4').unref();
  try {
    await once(reservation.bind(port, LOOPBACK), 'listening');
    const server = createServer().listen(port, host);
    await once(server, 'listening');
    await once(server.close(), 'close');
    return true;
  } catch (error) {
    reservation.close();
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    return false;
  }
}
