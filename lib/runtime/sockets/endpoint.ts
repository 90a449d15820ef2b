// One end of a TCP connection, with its address in canonical form.

import { isIPv6, SocketAddress } from 'node:net';

export type TcpEndpoint = { readonly address: string; readonly port: number };

/** The canonical form of an IP address. An IPv4 address that is mapped into IPv6 becomes IPv4. */
export function toPlainAddress(address: string): string {
  if (!isIPv6(address)) return address;
  return new SocketAddress({ address, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '');
}

/** Formats an endpoint as `10.0.0.1:80` or `[fd00::1]:80`. */
export function formatEndpoint({ address, port }: TcpEndpoint): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

/** The endpoint of a URL; `address` may be a host name. */
export function endpointOf({ hostname, port, protocol }: URL): TcpEndpoint {
  const usualPort = protocol === 'https:' ? 443 : 80;
  return {
    address: toPlainAddress(hostname.replace(/^\[|\]$/g, '')),
    port: port === '' ? usualPort : Number(port),
  };
}
