// Parses the setting `--control`: the addresses of the control plane.

import { isLoopback } from '../../lib/runtime/loopback.ts';
import { type SettingParser, urls } from '../../lib/runtime/setting-parsers.ts';

/** The replicas to connect to first. The sidecar discovers the others through them. */
export type ControlAddresses = {
  /** Replica addresses, as HOST:PORT. */
  readonly addresses: readonly string[];
  /** Whether all streams are encrypted. Unencrypted streams are allowed only to addresses on this machine. */
  readonly isEncrypted: boolean;
};

const EXAMPLE = 'https://control.example:15590';

/** Comma-separated URLs of replicas. */
export function controlUrls(): SettingParser<ControlAddresses> {
  const inner = urls(EXAMPLE);
  return {
    ...inner,
    hint: `one or more addresses of flyball control, such as ${EXAMPLE}; http:// only for this machine`,
    parse: (text) => {
      const parsed = inner.parse(text);
      if (parsed.kind === 'invalid') return parsed;
      const problem = problemOf(parsed.value);
      if (problem !== undefined) return { kind: 'invalid', problem };
      const value = { addresses: parsed.value.map(addressOf), isEncrypted: parsed.value.every(isEncrypted) };
      return { kind: 'valid', value };
    },
  };
}

function problemOf(urls: readonly URL[]): string | undefined {
  if (urls.some(({ pathname, search, hash }) => pathname + search + hash !== '/'))
    return `must not have a path; use an address such as ${EXAMPLE}`;
  if (urls.every(isEncrypted)) return undefined;
  if (urls.some(isEncrypted)) return 'mixes http:// and https://; use the same scheme for all addresses';
  const isLocal = urls.every((each) => isLoopback(hostOf(addressOf(each))));
  return isLocal ? undefined : 'is not on this machine; use https:// to prevent eavesdropping and forgery';
}

function isEncrypted({ protocol }: URL): boolean {
  return protocol === 'https:';
}

/** A URL omits the default port of its protocol, so it is added here. */
function addressOf(each: URL): string {
  return each.port === '' ? `${each.host}:${isEncrypted(each) ? 443 : 80}` : each.host;
}

/** Returns the host part of HOST:PORT. Brackets are removed from an IPv6 address. */
export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');
}
