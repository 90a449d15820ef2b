// The addresses to which the forward proxy never connects: the local machine, which serves the sidecar's own routes,
// and cloud metadata services, which expose credentials.

import { lookup } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';
import { UnsentError } from '../../upstream/upstream-error.ts';

/** An IPv4 network also covers its addresses in IPv6 form, such as ::ffff:127.0.0.1. */
const CLOSED = new BlockList();
CLOSED.addSubnet('0.0.0.0', 8);
CLOSED.addSubnet('127.0.0.0', 8);
CLOSED.addSubnet('169.254.0.0', 16);
CLOSED.addSubnet('::', 127, 'ipv6');
CLOSED.addSubnet('fe80::', 10, 'ipv6');
// Metadata services outside the link-local networks: Alibaba Cloud, Azure, AWS and Google Cloud.
CLOSED.addAddress('100.100.100.200');
CLOSED.addAddress('168.63.129.16');
CLOSED.addSubnet('fd00:ec2::', 32, 'ipv6');
CLOSED.addAddress('fd20:ce::254', 'ipv6');

/** The denial message for a blocked host. */
export const CLOSED_HOST =
  'The forward proxy does not connect to loopback, link-local or metadata addresses: add the host to NO_PROXY, or configure it with --upstream.';

/** Whether a `ProxyDestination.host` is blocked. This check does not resolve DNS names. */
export function isClosedHost(host: string): boolean {
  const version = isIP(host);
  if (version === 0) return host === 'localhost' || host.endsWith('.localhost');
  return CLOSED.check(host, version === 4 ? 'ipv4' : 'ipv6');
}

/**
 * A `lookup` for sockets that fails if a name resolves to a blocked address. The socket connects to the addresses that
 * were checked, which prevents DNS rebinding.
 */
export function createGuardedLookup(
  resolve: LookupFunction = lookup,
  isClosed = isClosedHost,
): LookupFunction {
  return (name, options, done) =>
    resolve(name, options, (error, found, family) => {
      const addresses = typeof found === 'string' ? [found] : (found ?? []).map(({ address }) => address);
      if (addresses.some((address) => isClosed(address))) done(new UnsentError(CLOSED_HOST), []);
      else done(error, found, family);
    });
}
