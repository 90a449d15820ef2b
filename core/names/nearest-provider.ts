// Detects misspelled provider names.

import { matchesGlob } from '../policy/value/glob.ts';
import { PROVIDER_NAMES } from '../providers/names.ts';
import { nearestGlob } from './nearest-glob.ts';

/** Minimum name length to check. Almost any shorter word resembles one of the many providers. */
const MIN_LENGTH = 4;
/** Bounds the search. No provider has a longer name. */
const MAX_LENGTH = 64;
/**
 * Common path and upstream names that are not reported as typos, although they are one edit away from the providers
 * `modal` and `modelis`.
 */
const COMMON_WORDS = ['model', 'models'];

/**
 * Returns the provider name or provider glob that the user probably meant. Returns undefined if `written` already
 * matches a provider, or looks like a user-defined upstream such as `github` or `openai2`.
 */
export function nearestProvider(written: string): string | undefined {
  if (written.length < MIN_LENGTH || written.length > MAX_LENGTH || COMMON_WORDS.includes(written))
    return undefined;
  const withoutSuffix = written.replace(/[-._]?\d+$|[-._][a-z]+$/, '');
  if (PROVIDER_NAMES.some((name) => name === withoutSuffix || matchesGlob(written, name))) return undefined;
  return nearestGlob(written, PROVIDER_NAMES);
}
