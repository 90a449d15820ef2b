// Maps a remote address to an upstream, and rates how certain the match is.

import { lookup, lookupService } from 'node:dns/promises';
import { BlockList, isIP } from 'node:net';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { formatEndpoint, type TcpEndpoint, toPlainAddress } from '../../../lib/runtime/sockets/endpoint.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import type { BypassConnection } from '../../../lib/wire/pod-traffic.ts';
import type { Destination } from './destinations.ts';

/** The system's DNS resolver. Both methods may reject. */
export type DnsResolver = {
  addressesOf(host: string): Promise<readonly string[]>;
  nameOf(address: string): Promise<string>;
};

export const SYSTEM_NAMES: DnsResolver = {
  addressesOf: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  nameOf: async (address) => (await lookupService(address, 0)).hostname,
};

/**
 * A connection matched to an upstream. `sure` means that only the upstream uses that address; `hint` means that other
 * sites may share it.
 */
export type JudgedSighting = BypassConnection & {
  readonly certainty: 'sure' | 'hint';
  /** Whether the address is in the provider's own network, which also hosts services other than models. */
  readonly isAtProvider: boolean;
};

type Entry = {
  readonly destination: Destination;
  readonly networks: BlockList;
  /** Each address with the time it was last resolved. Large providers return different addresses each time. */
  readonly addresses: Map<string, number>;
  /** The addresses that no other site shares with this destination, according to the last DNS lookup. */
  alone: readonly string[];
  queriedMs: number;
};

/** How long a DNS result is cached. */
const FRESH_MS = 30_000;

/** How long an address still counts as a possible match (`hint`) after DNS has stopped returning it. */
const REMEMBERED_MS = 600_000;

/** How long to wait for DNS. A result that arrives later is used by the next scan. */
const DNS_TIMEOUT_MS = 2_000;

/** Matches addresses to upstreams. A host name is resolved only while there is a connection to its port. */
export class AddressMatcher {
  readonly #entries: readonly Entry[];
  readonly #names: DnsResolver;
  readonly #clock: Clock;
  #resolving: Promise<void> | undefined;

  constructor(destinations: readonly Destination[], names: DnsResolver, clock: Clock) {
    const distinct = new Map(destinations.map((each) => [JSON.stringify(each), each]));
    this.#entries = [...distinct.values()].map((destination) => ({
      destination,
      networks: toBlockList(destination.networks),
      addresses: new Map(),
      alone: [],
      queriedMs: Number.NEGATIVE_INFINITY,
    }));
    this.#names = names;
    this.#clock = clock;
  }

  /** Returns a sighting for each remote endpoint that belongs to an upstream. Never rejects. */
  async judge(remotes: readonly TcpEndpoint[]): Promise<readonly JudgedSighting[]> {
    const ports = new Set(remotes.map(({ port }) => port));
    const entries = this.#entries.filter(({ destination }) => ports.has(destination.port));
    this.#resolving ??= this.#resolve(entries).finally(() => {
      this.#resolving = undefined;
    });
    await Promise.race([this.#resolving, sleep(this.#clock, DNS_TIMEOUT_MS, { ref: false })]);
    return remotes.flatMap((remote) => {
      const there = entries.filter(({ destination }) => destination.port === remote.port);
      const provider = there.find(({ networks }) => networks.check(remote.address, familyOf(remote.address)));
      const sure = provider ?? there.find((entry) => this.#isAlone(entry, remote.address));
      const found = sure ?? there.find(({ addresses }) => addresses.has(remote.address));
      if (found === undefined) return [];
      const certainty = sure === undefined ? 'hint' : 'sure';
      const { upstream } = found.destination;
      return { upstream, address: formatEndpoint(remote), certainty, isAtProvider: provider !== undefined };
    });
  }

  #isAlone({ alone, queriedMs }: Entry, address: string): boolean {
    return alone.includes(address) && this.#clock.nowMs() - queriedMs <= 2 * FRESH_MS;
  }

  /**
   * Resolves one name at a time, because these lookups share a small thread pool with the DNS lookups for proxied
   * calls.
   */
  async #resolve(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) {
      if (this.#clock.nowMs() - entry.queriedMs < FRESH_MS) continue;
      const { destination, addresses } = entry;
      const resolved = (await this.#names.addressesOf(destination.host).catch(() => [])).map(toPlainAddress);
      entry.alone = await this.#findAlone(destination, resolved);
      entry.queriedMs = this.#clock.nowMs();
      for (const address of resolved) addresses.set(address, entry.queriedMs);
      for (const [address, atMs] of addresses)
        if (entry.queriedMs - atMs > REMEMBERED_MS) addresses.delete(address);
    }
  }

  /**
   * Returns the addresses that only this destination uses. A reverse lookup distinguishes a Service from an alias,
   * which may point to an ingress or a CDN.
   */
  async #findAlone({ host, isAlone }: Destination, resolved: readonly string[]): Promise<readonly string[]> {
    const [address] = resolved;
    if (isAlone !== 'if-service' || address === undefined) return isAlone ? resolved : [];
    const name = `.${await this.#names.nameOf(address).catch(() => '')}.`;
    return name.includes('.svc.') && name.includes(`.${host.replace(/\.$/, '')}.`) ? resolved : [];
  }
}

function toBlockList(networks: readonly string[]): BlockList {
  const list = new BlockList();
  for (const [address = '', bits] of networks.map((each) => each.split('/')))
    list.addSubnet(address, Number(bits), familyOf(address));
  return list;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 4 ? 'ipv4' : 'ipv6';
}
