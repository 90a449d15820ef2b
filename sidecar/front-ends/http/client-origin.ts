// The origin at which a client reaches the sidecar, for the absolute URLs in responses.

import { type Fields, fieldValue } from '../../transport/http1/fields.ts';

/** Set by a gateway to the origin that its caller used. */
export const ORIGIN_HEADER = 'flyball-origin';

/** Returns the origin from a request's headers, or undefined if they name no host. */
export function clientOriginOf(fields: Fields): string | undefined {
  const host = fieldValue(fields, 'host');
  return fieldValue(fields, ORIGIN_HEADER) ?? (host && `http://${host}`);
}
