// Decides which destinations a relay connects to. The relay must not give an agent access that the fence takes away, so
// it reaches only public host names, and what an administrator has listed.

import { BlockList, isIP } from 'node:net';
import { type HostAndPort, isInNoProxy } from '../../lib/runtime/outbound/egress.ts';
import { isClosedHost } from '../front-ends/hosts/address-guard.ts';
import { withoutClusterDomain } from '../front-ends/hosts/service-names.ts';

/** The private and reserved networks that clusters use for pods, Services and nodes, and multicast. */
const INTERNAL_NETWORKS = [
  ...['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.0.0.0/24', '192.168.0.0/16', '198.18.0.0/15'],
  ...['224.0.0.0/3', 'fc00::/7', 'fec0::/10', 'ff00::/8', '64:ff9b:1::/48'],
];

/** A cluster may also use public addresses. Those within this prefix of one of its known addresses count as internal. */
const CLUSTER_PREFIX_BITS = { ipv4: 16, ipv6: 56 };

/** A name that only a cluster's DNS or its search domains resolve. */
const CLUSTER_NAME = /^[^.]+$|\.(?:svc|pod|local|localhost|internal)$/;

/** The prefix under which NAT64 reaches IPv4 addresses (RFC 6052). */
const NAT64 = /^64:ff9b::(?:([\da-f]{1,4}):)?([\da-f]{1,4})?$/;

export class RelayRule {
  readonly #listed: string;
  readonly #internal = new BlockList();

  /** `listed` has the syntax of NO_PROXY. `clusterAddresses` are IP addresses in the cluster, such as the relay's own. */
  constructor(listed: string, clusterAddresses: readonly string[]) {
    this.#listed = listed.replaceAll('.svc.cluster.local', '.svc');
    for (const [network = '', bits] of INTERNAL_NETWORKS.map((cidr) => cidr.split('/')))
      this.#internal.addSubnet(network, Number(bits), familyOf(network));
    for (const address of clusterAddresses)
      this.#internal.addSubnet(address, CLUSTER_PREFIX_BITS[familyOf(address)], familyOf(address));
  }

  /**
   * Whether the relay may connect to `address` for this destination. Without an address, it judges the destination
   * alone, as it must if a proxy resolves the name.
   */
  allows({ host, port }: HostAndPort, address?: string): boolean {
    const name = withoutClusterDomain(host);
    if ([name, address ?? name].some((each) => isInNoProxy(each, port, this.#listed))) return true;
    // Rules on hosts cannot tell who owns an IP address, and it may be a model provider's.
    if (isIP(host) !== 0 || CLUSTER_NAME.test(name)) return false;
    return address === undefined || !this.#isInternal(withoutNat64(address));
  }

  #isInternal(address: string): boolean {
    return isClosedHost(address) || this.#internal.check(address, familyOf(address));
  }
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 4 ? 'ipv4' : 'ipv6';
}

function withoutNat64(address: string): string {
  const match = NAT64.exec(address);
  return match === null ? address : `::ffff:${match[1] ?? 0}:${match[2] ?? 0}`;
}
