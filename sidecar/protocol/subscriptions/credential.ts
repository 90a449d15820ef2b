// Recognizes the requests of a subscription, and tells accounts apart without keeping their tokens.

import { hash } from 'node:crypto';
import { mapOf, textOf } from '../../../core/common/plain-value.ts';
import { peekClaims } from '../../../lib/wire/peek-claims.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';

/** Whether a request to this service is made on a subscription. `headers` is keyed by lower-case name. */
export function isOnSubscription(
  service: { readonly isSubscription?: boolean },
  headers: ReadonlyMap<string, string>,
): boolean {
  return service.isSubscription === true || /^bearer +sk-ant-oat/i.test(headers.get('authorization') ?? '');
}

/**
 * Returns a digest that is equal only for requests of one account. A ChatGPT token names its user, so the digest
 * survives a refresh. Other tokens are opaque.
 */
export function credentialOf(keyHeaders: readonly string[], fields: Fields): string {
  const workspace = fieldValue(fields, 'chatgpt-account-id');
  const subject = workspace && subjectOf(fieldValue(fields, 'authorization') ?? '');
  return toDigest([workspace, subject || keyHeaders.map((name) => fieldValue(fields, name))]);
}

/** Returns a digest of these values, from which no token can be recovered. */
export function toDigest(values: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(values)).slice(0, 32);
}

function subjectOf(token: string): string {
  const claims = peekClaims(token);
  return textOf(mapOf(claims['https://api.openai.com/auth']).chatgpt_user_id ?? claims.sub);
}
