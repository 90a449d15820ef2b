// Hides the parts of a URL that can be a credential: its user and password, path, query and fragment.

import { HIDDEN } from './secret.ts';

/** A path that is the same for every customer of a service, such as `/api/v1` or `/mcp`. */
const GENERIC_PATH = /^(?:\/(?:api|mcp|sse|v\d{1,3}(?:(?:alpha|beta)\d?)?))*\/?$/;

/** A comma that begins another entry of a list, as opposed to one inside a URL. */
const NEXT_ENTRY = /(,\s*)(?=(?:[\w.-]+=)?[a-z][a-z+-]*:\/\/)/i;

/** A name and a scheme, a user and password, a host and port, and the rest. Each may be missing. */
const ENTRY = /^((?:[\w.-]+=)?(?:[a-z][a-z+-]*:\/\/)?)(.*@)?([^/?#]*)(.*)$/is;

/** Whether this part of a URL, which follows its port, cannot be a credential. */
export function isGenericPath(path: string): boolean {
  return GENERIC_PATH.test(path);
}

/**
 * Returns a URL, or a list of URLs or of `NAME=URL`, without what can be a credential. The text need not be valid.
 *
 * @example
 * hideUrlSecrets('https://ann:pw@example.com/hooks/T0K3N'); // 'https://[secret]@example.com/[secret]'
 */
export function hideUrlSecrets(text: string): string {
  return text.split(NEXT_ENTRY).map(hideInEntry).join('');
}

function hideInEntry(entry: string): string {
  const [, start = '', user, host = '', rest = ''] = ENTRY.exec(entry) ?? [];
  // The `@` may be part of a path, or the password may have a slash, so what follows it may not be a host.
  if (user !== undefined && /[/?#]/.test(user)) return start + HIDDEN;
  return `${start}${user === undefined ? '' : `${HIDDEN}@`}${host}${isGenericPath(rest) ? rest : `/${HIDDEN}`}`;
}
