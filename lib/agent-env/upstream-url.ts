// What others may learn of an upstream's URL, whose path can be a credential.

import { hash } from 'node:crypto';
import { isPlainName } from '../../core/call/plain-name.ts';
import { HIDDEN } from '../runtime/secret.ts';
import { isGenericPath } from '../runtime/url-secrets.ts';

/**
 * Whether the path of an upstream's URL can be a credential. A model API has a key for that purpose, so plain words in
 * its path are none.
 */
export function isSecretPath(path: string, kind: 'model' | 'tool'): boolean {
  return !isGenericPath(path) && (kind === 'tool' || !path.toLowerCase().split('/').every(isPlainName));
}

/** Returns the URL without a trailing slash, and with HIDDEN in place of a path that can be a credential. */
export function showUpstreamUrl(url: string, kind: 'model' | 'tool'): string {
  const { origin, pathname } = new URL(url);
  return isSecretPath(pathname, kind) ? `${origin}/${HIDDEN}` : origin + pathname.replace(/\/+$/, '');
}

/** Returns the digest by which a client that knows a URL recognizes it. `url` has no trailing slash. */
export function digestUpstreamUrl(url: string): string {
  return hash('sha256', `flyball upstream ${url}`);
}
