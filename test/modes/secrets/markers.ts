// A distinct marker for every secret, so that a leak names its source.

import { hash } from 'node:crypto';
import { loadCommands } from '../../../cli/commands.ts';
import type { SettingParser } from '../../../lib/runtime/setting-parsers.ts';

/** The secrets that are not settings. */
const OF_CALLS = [
  'provider key',
  'tool key',
  'user token',
  'proxy password',
  'collector header',
  'model path',
  'approval key',
  'bot token',
  'hook token',
  'query',
  'prompt',
  'withheld argument',
] as const;

export type SecretName = (typeof OF_CALLS)[number] | `FLYBALL_${string}`;

export function isMarked({ secret, urls }: SettingParser<unknown>): boolean {
  return secret || urls === 'credential';
}

/** The parser of every variable that is marked as secret, in any command. */
const MARKED = new Map(
  (await loadCommands(undefined))
    .flatMap(({ table }) => Object.values(table))
    .flatMap(({ env, parser }) => (env && isMarked(parser) ? [[env as SecretName, parser] as const] : [])),
);

export const SECRET_NAMES: readonly SecretName[] = [...OF_CALLS, ...MARKED.keys()];

/** 32 hexadecimal digits, which are also valid in base64, in a path and in a header. */
export function markerOf(name: SecretName): string {
  return hash('md5', name);
}

/** Returns the secrets whose markers are in the text: in any letter case, cut short, or in Basic authentication. */
export function findSecrets(text: string): SecretName[] {
  const decoded = [...text.matchAll(/Basic ([\w+/=]+)/g)].map(([, login = '']) =>
    Buffer.from(login, 'base64'),
  );
  const searched = [text, ...decoded].join('\n').toLowerCase();
  return SECRET_NAMES.filter((name) => searched.includes(markerOf(name).slice(0, 10)));
}

/**
 * Returns a value for every marked variable, with its marker in each place that the setting accepts. URLs lead to `origin`.
 * @throws if a setting accepts none of the forms. Add its form to `toValue`.
 */
export function plantSettings(origin: string): Record<string, string> {
  return Object.fromEntries([...MARKED].map(([name, parser]) => [name, toValue(name, parser, origin)]));
}

function toValue(name: SecretName, parser: SettingParser<unknown>, origin: string): string {
  const marker = markerOf(name);
  const urls = [
    `${origin.replace('//', `//user:${marker}@`)}/${marker}?key=${marker}`,
    `${origin}/${marker}?key=${marker}`,
    `${origin}/${marker}`,
    `chat=${origin}/${marker},down=http://127.0.0.1:1/${marker}`,
  ];
  const forms = [marker, `whsec_${marker}`, `sha256:${marker}${marker}`, ...urls];
  const value = forms.find((text) => parser.parse(text).kind === 'valid');
  if (value === undefined) throw new Error(`no marker can be planted in ${name}`);
  return value;
}
