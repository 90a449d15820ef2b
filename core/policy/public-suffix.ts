// Looks up domains in the Public Suffix List (publicsuffix.org), including its private section.

import { parse } from 'tldts';
import { isInDomain } from '../address/address-patterns.ts';

/** Whether anyone can get a host in this domain. The first call loads the list, so do not use it on the call path. */
export function isPublicSuffix(domain: string): boolean {
  // Look up a subdomain, so that a wildcard rule such as `*.run.app` also covers `run.app`.
  const { publicSuffix, isIcann, isPrivate } = parse(`a.${domain}`, { allowPrivateDomains: true });
  return (isIcann === true || isPrivate === true) && isInDomain(publicSuffix ?? '', domain);
}
