// Converts the unknown addresses of a call into those that a person can trust. On a shared host, an attacker can
// receive data in an account of their own, so trust covers only one owner there, as in `github.com/acme`.

import { addressesOfCall } from '../address/argument-addresses.ts';
import { isSharedHost, OWNER_PREFIXES } from '../address/shared-domains.ts';
import type { Call } from '../call/call.ts';
import { MAX_ADDRESS_LENGTH, MAX_ADDRESSES } from './approval.ts';

/** Path segments that stand where an owner would, but lead to anybody's content. */
const NOT_OWNERS =
  /^(?:api|apps|batch|datasets|download|groups|login|orgs|projects|search|settings|snippets|spaces|storage|upload|user-attachments|users|v\d)$/;

/** Printable ASCII, so that a person does not trust a look-alike, without the characters of a shell's expansions. */
const PLAIN = /^[\w.@:+[\]-]+$/;

/** What a client or a shell could resolve to another owner, as in `github.com/acme/../eve`. */
const LEAVES_PATH = /\.['"]*\.|%2e|[$`{\\]|[\t\r\n]\.|\.[\t\r\n]/i;

/** `isComplete` is false if the call also has an unknown address that cannot be trusted. */
export type TrustableAddresses = { readonly addresses: readonly string[]; readonly isComplete: boolean };

/** Returns what a person would have to trust so that none of the `unknown` addresses of the call needs approval. */
export function toTrustable(unknown: readonly string[], call: Call): TrustableAddresses {
  if (unknown.length > MAX_ADDRESSES) return { addresses: [], isComplete: false };
  const found = unknown.map((address) => (PLAIN.test(address) ? toEntries(address, call) : []));
  const all = [...new Set(found.flat())];
  const addresses = all.filter(({ length }) => length <= MAX_ADDRESS_LENGTH).slice(0, MAX_ADDRESSES);
  return {
    addresses,
    isComplete: addresses.length === all.length && found.every(({ length }) => length > 0),
  };
}

function toEntries(address: string, call: Call): string[] {
  // Git's SSH form, `git@github.com:acme/shop`, looks like a mail address.
  const host = address.replace(/^git@/, '');
  const prefix = OWNER_PREFIXES.get(host);
  if (prefix !== undefined) return ownersIn(call, address, prefix).map((owner) => `${host}/${owner}`);
  return isSharedHost(host) && !host.includes('@') ? [] : [address];
}

/** Returns the owners that follow the address, or none if it also occurs without one. */
function ownersIn(call: Call, address: string, prefix: string): string[] {
  const pattern = new RegExp(
    String.raw`${address.replaceAll('.', '[.]')}(?:/|:(?!\d+/))${prefix}(\w[\w.-]{0,63})(?=[/\s),]|["'](?:[\s),;]|$)|$)(?=([^ ]{0,512})(?: |$))`,
    'gi',
  );
  const owners: string[] = [];
  const removeOwned = (text: string): string =>
    text.replaceAll(pattern, (whole, owner: string, rest: string) => {
      if (NOT_OWNERS.test(owner.toLowerCase()) || LEAVES_PATH.test(rest)) return whole;
      owners.push(owner.toLowerCase());
      return 'owned';
    });
  // Search what is left in the usual way, which also finds the spellings of the host that the pattern does not.
  const left = JSON.stringify(call.args ?? {}, (_, value: unknown) =>
    typeof value === 'string' ? removeOwned(value) : value,
  );
  return addressesOfCall({ ...call, args: JSON.parse(left) })?.includes(address) === false ? owners : [];
}
