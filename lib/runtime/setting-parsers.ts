// Parsers for setting values. Each parser has a name and a hint, which appear in help, the reference and error
// messages. A quantity is written with its unit, and the name of the parsed value includes the unit too.

import { isIPv4, isIPv6 } from 'node:net';
import { Secret } from './secret.ts';

type ParsedSetting<T> =
  | { readonly kind: 'valid'; readonly value: T }
  /**
   * The value is invalid. `problem` says what is wrong and what to write instead. It is phrased to follow the words
   * "the value".
   */
  | { readonly kind: 'invalid'; readonly problem: string };

export type SettingParser<T> = {
  /** The placeholder for the value in help output, such as DURATION or PORT. */
  readonly form: string;
  /** Describes the expected format, with an example. */
  readonly hint: string;
  /** True when neither the text nor the value may be shown anywhere, or be inherited by a child process. */
  readonly secret: boolean;
  /**
   * Set if the text has URLs. A message shows only what `hideUrlSecrets` leaves of them, because a mistyped URL may have
   * a password. See `credentialUrls` for `credential`.
   */
  readonly urls?: 'address' | 'credential';
  /** The separator that joins the values of a repeated flag. Defaults to a comma. */
  readonly separator?: string;
  /**
   * Parses a flag or variable value. Never throws.
   *
   * @example
   * duration().parse('90s'); // { kind: 'valid', value: 90_000 }
   */
  parse(text: string): ParsedSetting<T>;
};

export type HostPort = { readonly host: string; readonly port: number };

const SECOND_MS = 1_000;
const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: SECOND_MS,
  m: 60 * SECOND_MS,
  h: 3_600 * SECOND_MS,
};
const DAY_MS = 24 * 3_600 * SECOND_MS;
const DURATION = /^(?:\d{1,5}(?:ms|s|m|h)){1,4}$/;

const UNIT_BYTES: Readonly<Record<string, number>> = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };
const BYTES = /^(\d{1,12})(B|KiB|MiB|GiB)$/;

const HOST_NAME =
  /^(?=.{1,253}$)[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)*$/i;
const MAX_TEXT = 4_096;

function invalid(problem: string): { readonly kind: 'invalid'; readonly problem: string } {
  return { kind: 'invalid', problem };
}

function valid<T>(value: T): { readonly kind: 'valid'; readonly value: T } {
  return { kind: 'valid', value };
}

/**
 * A duration in Gateway API format (`250ms`, `90s`, `1h30m`), in whole milliseconds.
 * The upper bound defaults to a day: longer ones overflow a timer.
 */
export function duration(minMs = 0, maxMs = DAY_MS): SettingParser<number> {
  const hint = 'a number with a unit (ms, s, m, h), such as 250ms or 1h30m';
  const parse = (text: string): ParsedSetting<number> => {
    if (!DURATION.test(text)) return invalid(`is not a valid duration; expected ${hint}`);
    let totalMs = 0;
    for (const [, amount, unit = ''] of text.matchAll(/(\d+)(ms|s|m|h)/g)) {
      totalMs += Number(amount) * (UNIT_MS[unit] ?? 0);
    }
    if (totalMs < minMs || totalMs > maxMs) return invalid(`must be from ${minMs}ms to ${maxMs}ms`);
    return valid(totalMs);
  };
  return { form: 'DURATION', hint, secret: false, parse };
}

/** A size in bytes with a binary unit (`512B`, `64KiB`, `32MiB`). */
export function bytes(minBytes = 0, maxBytes = 2 ** 40): SettingParser<number> {
  const hint = 'an integer with a unit (B, KiB, MiB, GiB), such as 32MiB';
  const parse = (text: string): ParsedSetting<number> => {
    const [, amount, unit = ''] = BYTES.exec(text) ?? [];
    if (amount === undefined) return invalid(`is not a valid size; expected ${hint}`);
    const size = Number(amount) * (UNIT_BYTES[unit] ?? 0);
    if (size < minBytes || size > maxBytes) return invalid(`must be from ${minBytes}B to ${maxBytes}B`);
    return valid(size);
  };
  return { form: 'BYTES', hint, secret: false, parse };
}

/** A whole number without a unit, for counts. */
export function count(min: number, max: number): SettingParser<number> {
  const hint = `an integer from ${min} to ${max}`;
  const parse = (text: string): ParsedSetting<number> => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    return value >= min && value <= max ? valid(value) : invalid(`must be ${hint}`);
  };
  return { form: 'COUNT', hint, secret: false, parse };
}

/** A TCP port; 0 asks the system for a free one. */
export function port(): SettingParser<number> {
  const hint = 'an integer from 0 to 65535';
  const parse = (text: string): ParsedSetting<number> => {
    const value = parsePort(text);
    return value === undefined ? invalid(`is not a valid port; expected ${hint}`) : valid(value);
  };
  return { form: 'PORT', hint, secret: false, parse };
}

/**
 * A host and a port: `127.0.0.1:15580`, `[::1]:15580`, `sidecar.local:0`. The host `*` is every address of this
 * machine. Brackets are not part of the host. They are optional if the text is unambiguous, because Kubernetes expands
 * `$(POD_IP):15590` without them.
 */
export function hostPort(): SettingParser<HostPort> {
  const hint = 'a host and a port, such as 127.0.0.1:15580 or [::1]:15580; the host * means all interfaces';
  const parse = (text: string): ParsedSetting<HostPort> => {
    const colon = text.lastIndexOf(':');
    const host = parseHost(text.slice(0, Math.max(colon, 0)));
    const portNumber = parsePort(text.slice(colon + 1));
    if (host === undefined || portNumber === undefined || isIPv6(text))
      return invalid(`is not a valid HOST:PORT; expected ${hint}`);
    return valid({ host, port: portNumber });
  };
  return { form: 'HOST:PORT', hint, secret: false, parse };
}

/** Formats a host and port in the standard form, with an IPv6 address in brackets. */
export function writeHostPort({ host, port }: HostPort): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`;
}

function parsePort(text: string): number | undefined {
  const value = /^\d{1,5}$/.test(text) ? Number(text) : 65_536;
  return value <= 65_535 ? value : undefined;
}

function parseHost(text: string): string | undefined {
  if (text === '*' || isIPv6(text)) return text;
  if (text.startsWith('[') && text.endsWith(']')) {
    const address = text.slice(1, -1);
    return isIPv6(address) ? address : undefined;
  }
  // A string of digits and dots that is not a valid IPv4 address is a typo, not a hostname.
  if (/^[\d.]*$/.test(text)) return isIPv4(text) ? text : undefined;
  return HOST_NAME.test(text) ? text : undefined;
}

/** Parses exactly `true` or `false`. */
export function boolean(): SettingParser<boolean> {
  const hint = 'true or false';
  const parse = (text: string): ParsedSetting<boolean> =>
    text === 'true' || text === 'false' ? valid(text === 'true') : invalid(`must be ${hint}`);
  return { form: 'BOOLEAN', hint, secret: false, parse };
}

/** An absolute http or https URL. A user or password is rejected: credentials belong in a `secret` setting. */
export function url(example = 'https://api.example.com/v1'): SettingParser<URL> {
  const hint = `an http or https URL without credentials, such as ${example}`;
  const parse = (text: string): ParsedSetting<URL> => {
    const parsed = URL.parse(text);
    if (parsed === null || !['http:', 'https:'].includes(parsed.protocol)) {
      return invalid(`is not a valid URL; expected ${hint}`);
    }
    const hasCredentials = parsed.username !== '' || parsed.password !== '';
    return hasCredentials ? invalid(`contains a user name or password; expected ${hint}`) : valid(parsed);
  };
  return { form: 'URL', hint, secret: false, urls: 'address', parse };
}

/** Comma-separated URLs. */
export function urls(example: string): SettingParser<readonly URL[]> {
  const single = url(example);
  const parse = (text: string): ParsedSetting<readonly URL[]> => {
    const found: URL[] = [];
    for (const each of text.split(',')) {
      const parsed = single.parse(each.trim());
      if (parsed.kind === 'invalid') return parsed;
      found.push(parsed.value);
    }
    return valid(found);
  };
  return {
    form: 'URL,...',
    hint: `${single.hint}; separate multiple URLs with commas`,
    secret: false,
    urls: 'address',
    parse,
  };
}

/** One line of text: not empty, at most 4,096 characters, no control characters. */
export function string(form = 'TEXT'): SettingParser<string> {
  const hint = 'a non-empty, single-line string';
  const parse = (text: string): ParsedSetting<string> => {
    if (text === '') return invalid(`is empty; expected ${hint}`);
    if (text.length > MAX_TEXT) return invalid(`is longer than ${MAX_TEXT} characters`);
    return /\p{Cc}/u.test(text) ? invalid(`contains control characters; expected ${hint}`) : valid(text);
  };
  return { form, hint, secret: false, parse };
}

/** Parses one path per occurrence of the flag. Newlines separate them, because paths may contain commas. */
export function paths(): SettingParser<readonly string[]> {
  const single = string('PATH');
  const separator = '\n';
  const parse = (text: string): ParsedSetting<readonly string[]> => {
    const all = text.split(separator);
    return all.map(single.parse).find((parsed) => parsed.kind === 'invalid') ?? valid(all);
  };
  return { ...single, separator, parse };
}

/** Program-generated text of any length. The code that uses the setting validates it. */
export function longText(form: string, hint: string): SettingParser<string> {
  return { form, hint, secret: false, parse: valid };
}

/** Parses one of a fixed set of values. */
export function oneOf<const W extends string>(words: readonly W[]): SettingParser<W> {
  const hint = `one of ${words.join(', ')}`;
  const parse = (text: string): ParsedSetting<W> => {
    const word = words.find((candidate) => candidate === text);
    return word === undefined ? invalid(`must be ${hint}`) : valid(word);
  };
  return { form: words.join('|'), hint, secret: false, parse };
}

/** Marks a setting whose valid URLs can be credentials, as a webhook's is. No child process inherits such a value. */
export function credentialUrls<T>(inner: SettingParser<T>): SettingParser<T> {
  return { ...inner, urls: 'credential' };
}

/** Wraps a parser so that its input, value and error messages are never shown. */
export function secret<T>(inner: SettingParser<T>): SettingParser<Secret<T>> {
  const parse = (text: string): ParsedSetting<Secret<T>> => {
    const parsed = inner.parse(text);
    return parsed.kind === 'valid' ? valid(new Secret(parsed.value)) : parsed;
  };
  return { form: inner.form, hint: inner.hint, secret: true, parse };
}
