// Shortens generated ids for people. Claude Code, for example, names its user with a UUID or 64 hexadecimal digits.

import { UNKNOWN } from './call.ts';

const LONG_ID = /([\da-f]{8})(?:[\da-f]{24,}|(?:-[\da-f]{4}){3}-[\da-f]{12})/gi;

/** Cuts each hash and UUID in `text` to its first eight digits, as in `3f9a1c07…`. */
export function shortenIds(text: string): string {
  return text.replace(LONG_ID, '$1…');
}

/** Whether a call's user has a name that means something to a person, and not a generated id. */
export function isUserName(user: string): boolean {
  return user !== UNKNOWN && shortenIds(user) === user;
}
