// Finds the account and phone numbers in the arguments that may name one. The same arguments also hold times and places.

import { numbersInText } from './accounts.ts';

// These patterns match the names of arguments, in snake case.
const ACCOUNT_ARGUMENT =
  /(?:^|_)(?:to|recipient|payee|beneficiary|destination|account|iban|card|phone)s?(?:_(?:number|no|id)s?)?$/;
const END_OF_PERIOD =
  /(?:^|_)(?:date|time|timestamp|ts|period|range|valid|effective|created|updated|modified)_to$/;

const DATE = /^(?:\d{4}([-.])\d\d\1\d\d|[0-3]?\d([-.])[0-3]?\d\2(?:19|20)\d\d)\b(?![-.]\d|-)/;
const COORDINATES = /^[-+]?\d{1,3}\.\d+ ?, ?[-+]?\d{1,3}\.\d+$/;
/** Matches a Unix time from 2001 to 2039, in seconds down to nanoseconds, or a date without separators. */
const TIME = /^(?:(?:1\d|2[01])\d{8}(?:\d{3}){0,3}(?:\.\d+)?|(?:19|20)\d\d[01]\d[0-3]\d(?:\d{4}|\d{6})?)$/;

/** Returns the numbers in the value of the argument `key` that may be accounts. `isRead` says that its tool only reads. */
export function accountNumbersIn(key: string, text: string, isRead: boolean): string[] {
  if (!ACCOUNT_ARGUMENT.test(key) || DATE.test(text) || COORDINATES.test(text)) return [];
  // An account number may look just like a time, so the context must show that it is one.
  if (TIME.test(text) && (isRead || END_OF_PERIOD.test(key))) return [];
  // The digits of an IBAN or a mail address are not a number of their own.
  return text
    .split(/[,;]/)
    .filter((part) => !/@|[a-z]{2}\d\d/i.test(part))
    .flatMap(numbersInText);
}
