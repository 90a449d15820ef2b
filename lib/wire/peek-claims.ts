// Reads the claims of a JWT whose signature is checked later, or by someone else.

import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';

/** Decodes a token's claims without verifying them. Empty if the token is malformed. */
export function peekClaims(token: string): Readonly<Record<string, unknown>> {
  return mapOf(parseJsonText(Buffer.from(token.split('.', 2)[1] ?? '', 'base64url').toString()));
}
