// Converts amounts, durations and sizes from common notations to Flyball's syntax. The results are only suggestions in
// error messages, so ambiguous values are never guessed. Callers filter out the suggestions that they do not accept.

import { toBareText } from './plain-text.ts';
import { HOUR_MS } from './time-units.ts';

/** Longer strings are not treated as amounts, which keeps the patterns below cheap. */
const MAX_LENGTH = 48;

const NUMBER = String.raw`([\d.,][\d.,_' ]*?(?:e\+?\d{1,2})?)`;

const MULTIPLES: readonly (readonly [RegExp, number])[] = [
  [/^$/, 1],
  [/^(?:k|thousand)$/, 1e3],
  [/^(?:m|mm|mn|mio|millions?)$/, 1e6],
  [/^(?:g|b|bn|billions?)$/, 1e9],
  [/^ki$/, 2 ** 10],
  [/^mi$/, 2 ** 20],
];

const TIME_UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|msecs?|millis(?:econds?)?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1_000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?|hourly)$/, HOUR_MS],
  [/^(?:d|days?|daily)$/, 24 * HOUR_MS],
  [/^(?:w|wks?|weeks?|weekly)$/, 168 * HOUR_MS],
  [/^(?:mo|months?|monthly)$/, 744 * HOUR_MS],
  [/^(?:y|years?)$/, 8_760 * HOUR_MS],
];

/** Formats the suggestions as a message suffix, or returns '' if there are none. */
export function toFix(spellings: readonly string[]): string {
  return spellings.length === 0 ? '' : `; did you mean ${[...new Set(spellings)].join(' or ')}?`;
}

/**
 * Returns the possible values of inputs such as `10K`, `10,000`, `1.5M`, `$5.00` or `80%`. An ambiguous input such as
 * `10.000` has two values.
 */
export function readNumbers(written: unknown): number[] {
  if (typeof written === 'number') return written >= 0 ? [written] : [];
  const text = toWords(written)
    .replace(/^(?:us)?[$+] ?|^usd ?/, '')
    .replace(/ ?(?:[$%]|usd|dollars?|tokens?|requests?|calls?)$/, '');
  const [, digits = '', suffix = ''] = new RegExp(`^${NUMBER} ?([a-z]*)$`).exec(text) ?? [];
  return scale(digits, MULTIPLES.find(([names]) => names.test(suffix))?.[1]);
}

/** Suggests `24h` for `1d`, and `1h30m` for `1.5 hours` or `PT90M`. A bare number may be seconds or minutes. */
export function spellDurations(written: unknown): string[] {
  return readDurationsMs(toWords(written))
    .filter((ms) => Number.isSafeInteger(ms))
    .map(toDurationText);
}

/**
 * Suggests `32MiB` for `32MB`, `32m` or `32Mi`. `ending` is appended to the binary prefix (`Mi`). It is empty for
 * Kubernetes quantities.
 */
export function spellSizes(written: unknown, ending: 'B' | ''): string[] {
  const [, digits = '', prefix = ''] =
    new RegExp(`^${NUMBER} ?([kmgt]?)i?(?:b|bytes?)?$`).exec(toWords(written)) ?? [];
  return scale(digits, 1_024 ** ['', 'k', 'm', 'g', 't'].indexOf(prefix)).map((size) => {
    const bytes = Math.round(size);
    const power = [3, 2, 1].find((each) => bytes > 0 && bytes % 1_024 ** each === 0) ?? 0;
    return `${bytes / 1_024 ** power}${['', 'Ki', 'Mi', 'Gi'][power]}${ending}`;
  });
}

/** Suggests corrections for a setting's value, based on the name of its format. */
export function spellSetting(form: string, text: string): string[] {
  if (form === 'DURATION') return spellDurations(text);
  if (form === 'BYTES') return spellSizes(text, 'B');
  if (form === 'QUANTITY') return spellSizes(text, '');
  return ['COUNT', 'FACTOR', 'RATIO'].includes(form) ? readNumbers(text).map(String) : [];
}

function toWords(written: unknown): string {
  const text = typeof written === 'string' || typeof written === 'number' ? String(written) : '';
  return text.length > MAX_LENGTH ? '' : toBareText(text).toLowerCase();
}

function scale(digits: string, factor: number | undefined): number[] {
  if (factor === undefined) return [];
  // Round away floating-point error: 1.1 * 1000 evaluates to slightly more than 1100.
  return readDigits(digits).map((value) => Number((value * factor).toPrecision(15)));
}

/**
 * Both commas and dots can be thousands separators or decimal separators. A single dot before three digits is
 * ambiguous.
 */
function readDigits(written: string): number[] {
  const digits = written.replace(/[_' ]/g, '');
  if (/^[1-9]\d{0,2}\.\d{3}$/.test(digits)) return [Number(digits.replace('.', '')), Number(digits)];
  if (/^[1-9]\d{0,2}(?:,\d{2,3})*,\d{3}(?:\.\d+)?$/.test(digits)) return [Number(digits.replaceAll(',', ''))];
  const hasDotsForThousands = /^[1-9]\d{0,2}(?:\.\d{3})+(?:,\d+)?$/.test(digits);
  const value = Number((hasDotsForThousands ? digits.replaceAll('.', '') : digits).replace(',', '.'));
  return digits === '' || Number.isNaN(value) ? [] : [value];
}

function readDurationsMs(text: string): number[] {
  if (/^\d+(?:\.\d+)?$/.test(text)) return [Number(text) * 1_000, Number(text) * 60_000];
  if (/^\d+(?::[0-5]\d){1,2}$/.test(text)) {
    const parts = text.split(':').map(Number);
    const ms = 1_000 * parts.reduce((sum, part) => sum * 60 + part);
    return parts.length === 3 ? [ms] : [ms * 60, ms];
  }
  const words = text
    .replace(/^p(\d+)m$/, '$1mo')
    .replace(/^p(?=t?\d)((?:\d+[wd])*)t?/, '$1')
    .replace(/^(?:per |an? |\/)?(?=[a-z]+$)/, '1')
    .replace(/(\dh ?\d{1,2})$/, '$1m');
  const part = /([\d.,]+) ?([a-z]+)(?:,? (?:and )?)?/g;
  if (words === '' || words.replace(part, '') !== '') return [];
  const partsMs = [...words.matchAll(part)].map(([, digits = '', unit = '']) =>
    scale(digits, TIME_UNITS.find(([names]) => names.test(unit))?.[1]).at(-1),
  );
  return [partsMs.reduce<number>((sum, ms) => sum + (ms ?? Number.NaN), 0)];
}

/** Formats integer milliseconds as a policy duration, such as `1h30m`. */
export function toDurationText(totalMs: number): string {
  const parts = {
    h: Math.floor(totalMs / HOUR_MS),
    m: Math.floor(totalMs / 60_000) % 60,
    s: Math.floor(totalMs / 1_000) % 60,
    ms: totalMs % 1_000,
  };
  const given = Object.entries(parts).filter(([, count]) => count > 0);
  return given.map(([unit, count]) => `${count}${unit}`).join('') || '0s';
}
