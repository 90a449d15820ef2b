// What others may learn of an upstream's URL, whose path can be a credential.

import { hash } from 'node:crypto';
import { isPlainName } from '../../core/call/plain-name.ts';
import { HIDDEN } from '../runtime/secret.ts';
import { isGenericPath } from '../runtime/url-secrets.ts';

/**
 * Returns the URL without a trailing slash, and with HIDDEN in place of a path that can be a credential. A model API has
 * a key for that purpose, so plain words in its path are shown too. A run of 0.7 needs them in order to join.
 */
export function showUpstreamUrl(url: string, kind: 'model' | 'tool'): string {
  const { origin, pathname } = new URL(url);
  const isShown =
    isGenericPath(pathname) || (kind === 'model' && pathname.toLowerCase().split('/').every(isPlainName));
  return isShown ? origin + pathname.replace(/\/+$/, '') : `${origin}/${HIDDEN}`;
}

/** Returns the digest by which a client that knows a URL recognizes it. `url` has no trailing slash. */
export function digestUpstreamUrl(url: string): string {
  return hash('sha256', `flyball upstream ${url}`);
}
