// How a stored task names its webhook, whose URL can be a credential.

import { hash } from 'node:crypto';
import { hideUrlSecrets } from '../../lib/runtime/url-secrets.ts';

/** Returns the URL itself if no part of it can be a secret, and otherwise its digest. */
export function toCallbackId(url: string): string {
  return hideUrlSecrets(url) === url ? url : `sha256:${hash('sha256', url)}`;
}
