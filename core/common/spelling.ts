// Reads amounts, durations and sizes as people write them elsewhere, and spells them as Flyball reads them. The results
// are only for messages: a value that may mean two things is never guessed. Callers keep those that are valid for them.

import { toBareText } from './plain-text.ts';

/** A longer text is no amount. The bound keeps the patterns below cheap. */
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

const HOUR_MS = 3_600_000;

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

/** The end of a message that gives these spellings; '' if there are none. */
export function toFix(spellings: readonly string[]): string {
  return spellings.length === 0 ? '' : `; here write ${[...new Set(spellings)].join(' or ')}`;
}

/** What `10K`, `10,000`, `1.5M`, `$5.00` or `80%` may mean. `10.000` has two meanings. */
export function readNumbers(written: unknown): number[] {
  if (typeof written === 'number') return written >= 0 ? [written] : [];
  const text = toWords(written)
    .replace(/^(?:us)?[$+] ?|^usd ?/, '')
    .replace(/ ?(?:[$%]|usd|dollars?|tokens?|requests?|calls?)$/, '');
  const [, digits = '', suffix = ''] = new RegExp(`^${NUMBER} ?([a-z]*)$`).exec(text) ?? [];
  return scale(digits, MULTIPLES.find(([names]) => names.test(suffix))?.[1]);
}

/** `1d` as `24h`, `1.5 hours` and `PT90M` as `1h30m`. A bare number may be seconds or minutes. */
export function spellDurations(written: unknown): string[] {
  return readDurationsMs(toWords(written))
    .filter((ms) => Number.isSafeInteger(ms))
    .map(toDurationText);
}

/** `32MB`, `32m` and `32Mi` as `32MiB`. `ending` follows the binary prefix: Kubernetes has none. */
export function spellSizes(written: unknown, ending: 'B' | ''): string[] {
  const [, digits = '', prefix = ''] =
    new RegExp(`^${NUMBER} ?([kmgt]?)i?(?:b|bytes?)?$`).exec(toWords(written)) ?? [];
  return scale(digits, 1_024 ** ['', 'k', 'm', 'g', 't'].indexOf(prefix)).map((size) => {
    const bytes = Math.round(size);
    const power = [3, 2, 1].find((each) => bytes > 0 && bytes % 1_024 ** each === 0) ?? 0;
    return `${bytes / 1_024 ** power}${['', 'Ki', 'Mi', 'Gi'][power]}${ending}`;
  });
}

/** The spellings of the text of a setting, by the name of its form. */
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
  // Rounded, because 1.1 * 1000 is more than 1100.
  return readDigits(digits).map((value) => Number((value * factor).toPrecision(15)));
}

/** A comma or a dot separates thousands or decimals. One dot before three digits may be either. */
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

/** A whole number of milliseconds as a policy has it: `1h30m`. */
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
