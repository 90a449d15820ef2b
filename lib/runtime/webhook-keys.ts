// Webhook signing keys and their setting parser.

import type { SettingParser } from './setting-parsers.ts';

/** Matches a Standard Webhooks signing key, which has 24 to 64 bytes. */
const KEY = /^whsec_[A-Za-z0-9+/]{32,86}={0,2}$/;

const HINT =
  'whsec_ followed by 24 to 64 random bytes in base64, as from `openssl rand -base64 32`; separate multiple keys with commas';

/** Decodes the keys, or returns undefined if any of them is malformed. */
export function parseWebhookKeys(texts: readonly string[]): Buffer[] | undefined {
  if (!texts.every((key) => KEY.test(key))) return undefined;
  return texts.map((key) => Buffer.from(key.slice('whsec_'.length), 'base64'));
}

export function webhookKeys(): SettingParser<readonly Buffer[]> {
  return {
    form: 'KEY,...',
    hint: HINT,
    secret: true,
    parse: (text) => {
      const value = parseWebhookKeys(text.split(',').map((key) => key.trim()));
      return value
        ? { kind: 'valid', value }
        : { kind: 'invalid', problem: `is not a valid signing key; expected ${HINT}` };
    },
  };
}
