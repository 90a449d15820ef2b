// Finds the addresses in a tool call that neither the user nor a policy has given. An injected instruction must bring
// its own address to send money or data to its author.

import type { Call } from '../call/call.ts';
import { numbersInText } from './accounts.ts';
import { addressesInText, isInDomain, recipientsInText } from './address-patterns.ts';
import { addressesOfCall, MAX_SEARCHED_LENGTH, VALUE_LENGTH } from './argument-addresses.ts';

/** Returns the unknown addresses of a call, or undefined if its arguments cannot be searched. */
export function unknownAddressesOf(call: Call, knownDomains: readonly string[] = []): string[] | undefined {
  const { givenAddresses } = call;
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
