// Finds the addresses in a tool call that neither the user nor a policy has given. An injected instruction must bring
// its own address to send money or data to its author.

import { isIncomplete } from '../call/arguments.ts';
import type { Call } from '../call/call.ts';
import { numbersInText } from './accounts.ts';
import { addressesInText, isInDomain, recipientsInText } from './address-patterns.ts';
import { addressesOfCall, MAX_SEARCHED_LENGTH, VALUE_LENGTH } from './argument-addresses.ts';

/** Returns the unknown addresses of a call, or undefined if its arguments cannot be searched. */
export function unknownAddressesOf(call: Call, knownDomains: readonly string[] = []): string[] | undefined {
  const { givenAddresses, args } = call;
  if (args !== undefined && isIncomplete(args)) return undefined;
  return addressesOfCall(call)?.filter(
    (address) => !givenAddresses?.has(address) && !knownDomains.some((domain) => isInDomain(address, domain)),
  );
}

/** Returns everything in these messages that may be an address. Messages are skipped once the work reaches its bound. */
export function addressesInMessages(messages: Iterable<string>): ReadonlySet<string> {
  const found = new Set<string>();
  let left = MAX_SEARCHED_LENGTH;
  for (const message of messages) {
    left -= VALUE_LENGTH;
    if (left < 0) break;
    // Never cut a message: the start of `example.com` is another host.
    if (message.length > left) continue;
    left -= message.length;
    for (const address of [
      ...addressesInText(message, 'destination'),
      ...recipientsInText(message),
      ...numbersInText(message),
    ])
      found.add(address);
  }
  return found;
}

/**
 * Returns a pattern that matches a text if it mentions this address in an ordinary spelling. It is much faster than
 * `addressesInMessages`, but also matches other texts.
 */
export function mentionOf(address: string): RegExp {
  // Only account numbers are in upper case.
  if (/^[\dA-Z]+$/.test(address)) return new RegExp([...address.slice(0, 16)].join('\\W{0,2}'), 'i');
  if (/xn--|[^ -~]/.test(address)) return /xn--|[^\0-~]/i;
  if (address.startsWith('[')) return /\[/;
  return new RegExp(address.slice(0, 256).replaceAll(/\W/g, '\\$&'), 'i');
}
