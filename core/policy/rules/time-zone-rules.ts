// Validates the time zone of a budget, and names the place that an abbreviation stands for.

import { isTimeZone } from '../../common/calendar.ts';
import { doubtful, type Finding, invalid, outdated, type Path } from '../finding.ts';

/** Abbreviations that Intl does not know, or takes for a place that few people mean, such as BST for Dhaka. */
const PLACES: readonly (readonly [RegExp, string])[] = [
  [/^P[SD]?T$/i, 'America/Los_Angeles'],
  [/^M[SD]?T$/i, 'America/Denver'],
  [/^C[SD]?T$/i, 'America/Chicago'],
  [/^E[SD]?T$/i, 'America/New_York'],
  [/^BST$/i, 'Europe/London'],
  [/^(?:CEST|MES?Z)$/i, 'Europe/Berlin'],
  [/^EEST$/i, 'Europe/Athens'],
  [/^MSK$/i, 'Europe/Moscow'],
  [/^IST$/i, 'Asia/Kolkata'],
  [/^SGT$/i, 'Asia/Singapore'],
  [/^HKT$/i, 'Asia/Hong_Kong'],
  [/^KST$/i, 'Asia/Seoul'],
  [/^AE[SD]T$/i, 'Australia/Sydney'],
  [/^NZ[SD]T$/i, 'Pacific/Auckland'],
  [/^BRT$/i, 'America/Sao_Paulo'],
];

/** Findings for a `timeZone` as written. */
export function checkTimeZone(name: unknown, path: Path): Finding[] {
  if (typeof name !== 'string') return [];
  const usual = PLACES.find(([names]) => names.test(name))?.[1];
  if (isTimeZone(name))
    return usual === undefined
      ? []
      : [doubtful(path, `has no daylight saving time: write a place such as ${usual}`)];
  const resolved = placeOfAbbreviation(name);
  const message = `is an abbreviation, which can mean several time zones: write a place such as ${usual ?? resolved}`;
  // Earlier versions accepted every name that Intl knows.
  if (resolved !== undefined && resolved !== name) return [outdated(path, message, 'until then UTC counts')];
  return [
    invalid(path, usual === undefined ? 'must be an IANA time zone such as Europe/Paris or UTC' : message),
  ];
}

/** The IANA zone that Intl resolves an abbreviation such as PST to; undefined if Intl does not know the name. */
function placeOfAbbreviation(name: string): string | undefined {
  try {
    return new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
}
