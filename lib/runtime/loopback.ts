// Recognises loopback hosts, the only ones to which unencrypted connections are allowed.

import { isIPv4 } from 'node:net';

/** Whether the host (a name, or an address without brackets) is a loopback host. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.'));
}
