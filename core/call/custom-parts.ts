// Key parts that a policy names itself: a label, a claim of the user's token, or a tag that the caller sends.

import {
  type Call,
  CLEAN_ID,
  type CustomPart,
  type CustomValues,
  type FixedPart,
  type KeyPart,
  UNKNOWN,
} from './call.ts';

/** The most custom parts that one policy may name. */
export const MAX_CUSTOM_PARTS = 8;

/** A tag's name is part of a header's, which has no case. */
export const CUSTOM_PART = /^((label|claim):[A-Za-z0-9][\w./:-]{0,62}|tag:[a-z0-9][a-z0-9-]{0,62})$/;

/** Checks the whole grammar, so it is not for the path of a call. */
export function isCustomPart(text: string): text is CustomPart {
  return CUSTOM_PART.test(text);
}

/** Tells the two kinds of a valid part apart. */
export function isFixedPart(part: KeyPart): part is FixedPart {
  return !part.includes(':');
}

/** The value of any part for this call; UNKNOWN if it has none. */
export function valueOfPart(call: Pick<Call, FixedPart | 'keys'>, part: KeyPart): string {
  return isFixedPart(part) ? call[part] : (call.keys?.[part] ?? UNKNOWN);
}

/** Reads stored or received values, and drops invalid ones. Undefined if none is left. */
export function parseCustomValues(data: unknown): CustomValues | undefined {
  if (typeof data !== 'object' || data === null) return undefined;
  const valid = Object.entries(data).filter(
    ([part, value]) => isCustomPart(part) && typeof value === 'string' && CLEAN_ID.test(value),
  );
  return valid.length === 0 ? undefined : Object.fromEntries(valid);
}
