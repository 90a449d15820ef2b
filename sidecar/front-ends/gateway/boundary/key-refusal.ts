// Tells a key that an upstream rejects from one that only lacks a permission, and describes each.

import type { Denial } from '../../../../core/denial/denial.ts';
import { denial } from '../../../call/denials.ts';
import { type Fields, fieldValue } from '../../../transport/http1/fields.ts';

/** `scopes` is empty if the upstream names none. It is the only text of the upstream's error that is passed on. */
export type KeyRefusal = { readonly kind: 'rejected' } | { readonly kind: 'scope'; readonly scopes: string };

/** Google reports a wrong or expired key with status 400 and this reason. */
const GOOGLE_REASON = /"reason"\s*:\s*"API_KEY_INVALID"/;

/** The wordings of OpenAI, Anthropic, Azure, ElevenLabs and RFC 6750. The names of the scopes may follow. */
const LACKS_SCOPE =
  /missing scopes?:|following scopes:|lacks the required data action|missing the permission|insufficient_scope(?:"[^\n]{0,200}?\bscope=)?/i;
/** A key that an upstream echoes has been masked with `*`, so no part of one is taken for a scope. */
const SCOPE = /[A-Za-z][\w.:/-]{0,99}(?![\w.:/*-])/.source;
const SCOPES = new RegExp(`^[ \`]*(${SCOPE}(?:, ?${SCOPE}){0,7})|^"(${SCOPE}(?: ${SCOPE}){0,7})"`);

/** Returns how an error response refuses the key; undefined if the error is about something else. */
export function refusalOf(status: number, fields: Fields, body: string): KeyRefusal | undefined {
  if (status === 400) return GOOGLE_REASON.test(body) ? { kind: 'rejected' } : undefined;
  const text = `${fieldValue(fields, 'www-authenticate') ?? ''}\n${body}`;
  const lack = LACKS_SCOPE.exec(text);
  if (lack === null) return status === 401 ? { kind: 'rejected' } : undefined;
  const [, listed, quoted] = SCOPES.exec(text.slice(lack.index + lack[0].length)) ?? [];
  return { kind: 'scope', scopes: (listed ?? quoted ?? '').replace(/\.$/, '') };
}

/** The denial for the caller. */
export function toRefusalDenial(upstream: string, refusal: KeyRefusal): Denial {
  return refusal.kind === 'scope'
    ? denial(
        'FORBIDDEN',
        'ROUTE_NOT_ALLOWED',
        `Your token is valid, but the gateway's own API key for ${upstream} lacks ${describeScopes(refusal.scopes)}: ask the gateway's administrator to grant it.`,
      )
    : denial(
        'UPSTREAM_FAILED',
        'UPSTREAM_KEY_REJECTED',
        `Your token is valid, but ${upstream} rejected the gateway's own API key: tell the gateway's administrator.`,
      );
}

/** The warning for the operator. */
export function describeRefusal(upstream: string, refusal: KeyRefusal): string {
  return refusal.kind === 'scope'
    ? `warning: this gateway's key for ${upstream} lacks ${describeScopes(refusal.scopes)}, so some calls are denied; if callers need them, grant it at the provider`
    : `warning: ${upstream} rejects this gateway's key, so its callers' calls fail; replace the key in its file of FLYBALL_PROVIDER_KEYS`;
}

function describeScopes(scopes: string): string {
  return scopes === '' ? 'a permission' : `the permission ${scopes}`;
}
