// Where clients look for the providers' API keys, and which part of a key is public.

import data from './data/key-variables.json' with { type: 'json' };

/** The variables that some clients read instead of those in the provider table, by provider. */
export const OTHER_KEY_VARIABLES: Readonly<Record<string, readonly string[]>> = data.variables;

/**
 * The prefixes that all keys of one kind share. They are listed, because a prefix cannot be recognized by its form: the
 * first words of `sk-correct-horse-battery` are secret.
 */
const PUBLIC_PREFIX = new RegExp(
  `^(?:${[
    String.raw`sk-ant-(?:(?:api|oat|admin)\d\d-)?`,
    'sk-(?:(?:proj|svcacct|admin|or-v1|or|kimi|sp|cp|api)-)?',
    '(?:xai|pplx|csk|nvapi|tp|pa|bedrock-api-key)-',
    '(?:sk|gsk|hf|fw|tgp_v1|vck|cpk)_',
    String.raw`AIza|AQ\.|ABSK`,
  ].join('|')})`,
);

/** A shorter key was probably chosen by a person, so all of it is secret. */
const MIN_SECRET_LENGTH = 16;

/** Returns the prefix that identifies the kind of key, such as `sk-ant-api03-`, or an empty string. */
export function publicPrefixOf(key: string): string {
  const [prefix = ''] = PUBLIC_PREFIX.exec(key) ?? [];
  return key.length - prefix.length >= MIN_SECRET_LENGTH ? prefix : '';
}

/**
 * The keys of the providers whose base URL variables are always overridden. An LLM gateway's keys often begin with `sk-`
 * too, but OpenAI's name their kind or contain its name in Base64.
 */
const ISSUED_KEYS: Readonly<Record<string, RegExp>> = {
  openai: /^sk-(?:proj|svcacct|admin|None)-|T3BlbkFJ/,
  anthropic: /^sk-ant-/,
  gemini: /^(?:AIza|AQ\.|ya29\.)/,
};

/** Whether the key's format shows that this provider did not issue it. False if the provider's format is unknown. */
export function isForeignKey(provider: string, key: string): boolean {
  return ISSUED_KEYS[provider]?.test(key) === false;
}

/** A key that is random from its first character, such as Azure's or Mistral's, or a UUID. A JWT begins with `eyJ`. */
const BARE_KEY = /^(?!eyJ)(?:[A-Za-z\d+/]{24}|[\da-f]{8}(?:-[\da-f]{4}){3}-)/;

/** The domains in the claim `iss` of each provider's own JWTs. */
const TOKEN_ISSUERS: Readonly<Record<string, RegExp>> = {
  openai: /\bopenai\.com\b/,
  anthropic: /\b(?:anthropic\.com|claude\.(?:ai|com))\b/,
  gemini: /\b(?:google|googleapis|gserviceaccount)\.com\b/,
};

/**
 * Like `isForeignKey`, but false for a key with an unknown prefix. A provider may introduce new kinds of tokens, and an
 * agent that holds one must keep working. `issuer` is the claim `iss` if the key is a JWT that has one, and else empty.
 */
export function isOtherIssuersKey(provider: string, key: string, issuer: string): boolean {
  if (issuer !== '') return TOKEN_ISSUERS[provider]?.test(issuer) === false;
  return isForeignKey(provider, key) && (publicPrefixOf(key) !== '' || BARE_KEY.test(key));
}
