// Finds a call's session in the headers and fields that clients send by default.

import { IN_BODY } from './providers.ts';

/**
 * Returns the first session found, or undefined. For `names`, see `Service.sessionNames`. `inBody` is the session that
 * the body names.
 */
export function sessionOf(
  names: readonly string[],
  headers: ReadonlyMap<string, string>,
  inBody: string | undefined,
): string | undefined {
  for (const name of names) {
    const session = name === IN_BODY ? inBody : headers.get(name);
    if (session !== undefined && session !== '') return session;
  }
  return undefined;
}
