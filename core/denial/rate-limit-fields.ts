// Formats the response header fields `RateLimit-Policy` and `RateLimit` (draft-ietf-httpapi-ratelimit-headers-10), and
// Flyball's `flyball-warning`. Each is a list of strings with parameters (RFC 9651). Every response carries them, so
// the constant part for each limit is formatted only once, and the rest is concatenated.

import { UNIT_TABLE, type Unit } from '../call/unit.ts';
import { toBoundedInteger } from './amount.ts';

/** The properties of a limit that appear in the RateLimit header fields. */
export type LimitDescription = {
  /** Unique within one response. Use `limitName`, so that a limit has the same name in successes and denials. */
  readonly name: string;
  readonly unit: Unit;
  readonly quota: number;
  /** 0 if there is no window (concurrency). */
  readonly windowSeconds: number;
};

/** The constant header text of one limit. Create it once with `toLimitText` and cache it. */
export type LimitText = {
  /** The name as an RFC 9651 string, quotes included. */
  readonly name: string;
  /** This limit's complete list item in the `RateLimit-Policy` header. */
  readonly policy: string;
};

/** The current status of one limit. */
export type RateLimitState = {
  readonly text: LimitText;
  /** The remaining amount in the unit's smallest step, rounded down and never below 0. */
  readonly remaining: number;
  /** Seconds until more is available, rounded up; undefined if unknown. */
  readonly resetSeconds: number | undefined;
  /** The percentage used if a warning is due, otherwise undefined. */
  readonly warnUsedPercent: number | undefined;
};

/** The values of the three fields. An empty string means that the field is omitted. */
export type RateLimitFields = {
  readonly policy: string;
  readonly rateLimit: string;
  readonly warning: string;
};

/** Formats the constant header text for a limit. Any character in the name that is not printable ASCII becomes `?`. */
export function toLimitText(limit: LimitDescription): LimitText {
  const name = toStructuredString(limit.name);
  const windowSeconds = toBoundedInteger(limit.windowSeconds);
  const window = windowSeconds === 0 ? '' : `;w=${windowSeconds}`;
  return {
    name,
    policy: `${name};q=${toBoundedInteger(limit.quota)};qu="${quotaUnitOf(limit.unit)}"${window}`,
  };
}

/**
 * Builds the header fields for these limits, in the given order. Callers should put the tightest limit first, and omit
 * limits that do not justify the extra header size.
 */
export function toRateLimitFields(states: readonly RateLimitState[]): RateLimitFields {
  let policy = '';
  let rateLimit = '';
  let warning = '';
  for (const state of states) {
    const { text, resetSeconds, warnUsedPercent } = state;
    const separator = policy === '' ? '' : ', ';
    policy += separator + text.policy;
    rateLimit += `${separator}${text.name};r=${toBoundedInteger(state.remaining)}`;
    if (resetSeconds !== undefined) rateLimit += `;t=${toBoundedInteger(Math.ceil(resetSeconds))}`;
    if (warnUsedPercent !== undefined) {
      warning += `${warning === '' ? '' : ', '}${text.name};used=${toBoundedInteger(warnUsedPercent)}`;
    }
  }
  return { policy, rateLimit, warning };
}

/** Formats an RFC 9651 string (section 4.1.6): quoted printable ASCII, with `"` and `\` escaped. */
function toStructuredString(text: string): string {
  return `"${text.replace(/[^\x20-\x7e]/g, '?').replace(/["\\]/g, '\\$&')}"`;
}

/** Unregistered units get a vendor prefix, so that no client mistakes tokens for requests. */
function quotaUnitOf(unit: Unit): string {
  const { registered, wire } = UNIT_TABLE[unit].label;
  return registered ?? `flyball:${wire}`;
}
