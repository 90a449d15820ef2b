// Where the control plane is, as a person writes it.

import { isLoopback } from '../../runtime/loopback.ts';
import { type SettingParser, urls } from '../../runtime/setting-parsers.ts';

/** The replicas to begin with: the others are learned from them. */
export type ControlAddresses = {
  /** HOST:PORT, each. */
  readonly addresses: readonly string[];
  /** All streams are, or none: those that are not stay on this machine. */
  readonly isEncrypted: boolean;
};

const EXAMPLE = 'https://control.example:15590';

/** Comma-separated URLs of replicas. */
export function controlUrls(): SettingParser<ControlAddresses> {
  const inner = urls(EXAMPLE);
  return {
    ...inner,
    hint: `one or more addresses of flyball control, such as ${EXAMPLE}; http:// for this machine alone`,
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
    return `has a path; write ${EXAMPLE}`;
  if (urls.every(isEncrypted)) return undefined;
  if (urls.some(isEncrypted)) return 'mixes http:// and https://; write all of them alike';
  const isLocal = urls.every((each) => isLoopback(hostOf(addressOf(each))));
  return isLocal ? undefined : 'is not on this machine; write https://, or others can read and forge it';
}

function isEncrypted({ protocol }: URL): boolean {
  return protocol === 'https:';
}

/** A URL leaves out the usual port of its protocol. */
function addressOf(each: URL): string {
  return each.port === '' ? `${each.host}:${isEncrypted(each) ? 443 : 80}` : each.host;
}

/** The host of HOST:PORT, an IPv6 address without its brackets. */
export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');
}
