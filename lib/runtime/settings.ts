// Reads the settings of a process from a table. The help text and the reference are generated from the same table, so
// they cannot miss a setting. A flag overrides an environment variable, which overrides the default.

import { toPrintable } from './printable.ts';
import { HIDDEN } from './secret.ts';
import type { SettingParser } from './setting-parsers.ts';
import { hideUrlSecrets } from './url-secrets.ts';

/** One setting, with a `flag`, an `env` or both. A secret should have no flag, because other users can read flags. */
export type SettingRow<T> = {
  /** The flag including its dashes, such as `--hold-max`. */
  readonly flag?: string;
  /** The one-letter alias, such as `-n`. */
  readonly short?: string;
  /** Environment variable: `FLYBALL_HOLD_MAX`. */
  readonly env?: string;
  /** An earlier name of `env`. Setting it is an error, because ignoring its value could be unsafe. */
  readonly removedEnv?: string;
  readonly parser: SettingParser<T>;
  /** The default, as a user would type it. If omitted, the setting may be unset. */
  readonly default?: string;
  /** The help text, in one sentence. */
  readonly doc: string;
};

/** Rows by name, in the order in which help shows them. Declare a table with `as const satisfies SettingsTable`. */
export type SettingsTable = Readonly<Record<string, SettingRow<unknown>>>;

type ValueOf<R> = R extends { readonly parser: SettingParser<infer T> }
  ? R extends { readonly default: string }
    ? T
    : T | undefined
  : never;

/** The values of a table, by the names of its rows. */
export type SettingsOf<Table extends SettingsTable> = {
  readonly [Name in keyof Table]: ValueOf<Table[Name]>;
};

type SettingSpeller = (form: string, text: string) => readonly string[];

/** Returns an error suffix that suggests valid alternatives to an invalid value, or '' if there are none. */
export function describeFix(parser: SettingParser<unknown>, text: string, spell?: SettingSpeller): string {
  const spellings = hideSecrets(text, parser) !== text ? [] : (spell?.(parser.form, text) ?? []);
  const valid = new Set(spellings.filter((each) => parser.parse(each).kind === 'valid'));
  return valid.size === 0 ? '' : `; try ${[...valid].join(' or ')}`;
}

/** Supplies raw values from the command line and the environment. Undefined means not set. */
export type SettingsSource = {
  readonly flag: { get(name: string): string | undefined };
  readonly env: { get(name: string): string | undefined };
  /** Suggests corrections for an invalid value. */
  readonly spell?: SettingSpeller;
};

/** A setting's value and origin, for the startup log line. Secrets are shown as HIDDEN. */
type SettingInUse = { readonly name: string; readonly origin: string; readonly text: string };

export type ReadSettings<Table extends SettingsTable> =
  | {
      readonly kind: 'valid';
      readonly settings: SettingsOf<Table>;
      /** Every setting that is set, defaults included, in the order of the table. */
      readonly inUse: readonly SettingInUse[];
    }
  /** Every problem, each as one sentence that names the flag or variable, the value and the fix. */
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

const MAX_SHOWN = 80;

/** Matches a token, PEM block or JSON object. If treated as a path, it would leak in the "no such file" error. */
const FILE_CONTENT = /^\s*(?:(?:Bearer )?eyJ[\w-]{8,}\.eyJ[\w-]{4,}\.|-----BEGIN |\{\s*")/;

/**
 * Parses every setting before reporting, so that a single start shows all problems. An empty environment variable
 * counts as unset, because manifests produce them; an empty flag does not.
 *
 * @throws Only if a default fails to parse.
 */
export function readSettings<const Table extends SettingsTable>(
  table: Table,
  source: SettingsSource,
): ReadSettings<Table> {
  const values: Record<string, unknown> = {};
  const inUse: SettingInUse[] = [];
  const problems = Object.values(table).flatMap(({ env, removedEnv }) =>
    removedEnv && source.env.get(removedEnv)
      ? `${removedEnv} is no longer supported: rename it to ${env}`
      : [],
  );
  for (const [name, row] of Object.entries(table)) {
    const given = findText(row, source);
    values[name] = undefined;
    if (given === undefined) continue;
    const parsed = row.parser.parse(given.text);
    const shown = toShown(given.text, row);
    if (isFileContent(given.text, row)) {
      problems.push(
        `${given.origin}: expected a path, but got the contents of a file: save them to a file and pass its path`,
      );
    } else if (parsed.kind === 'valid') {
      values[name] = parsed.value;
      inUse.push({ name, origin: given.origin, text: shown });
    } else if (given.origin === DEFAULT) {
      throw new Error(`the default of setting ${name} ${parsed.problem}`);
    } else {
      const fix = describeFix(row.parser, given.text, source.spell);
      problems.push(`${given.origin}: the value ${JSON.stringify(shown)} ${parsed.problem}${fix}`);
    }
  }
  if (problems.length > 0) return { kind: 'invalid', problems };
  // The cast is safe because each row's parsed value is stored under the row's name. The value is undefined only if the
  // row has no default.
  return { kind: 'valid', settings: values as SettingsOf<Table>, inUse };
}

function isFileContent(text: string, { parser }: SettingRow<unknown>): boolean {
  return parser.form === 'FILE' && FILE_CONTENT.test(text);
}

function toShown(text: string, { parser }: SettingRow<unknown>): string {
  return toPrintable(hideSecrets(text, parser).replaceAll(parser.separator ?? ',', ','), MAX_SHOWN);
}

/** Returns the text of a setting without the parts that its parser marks as secret. */
export function hideSecrets(text: string, { secret, urls }: SettingParser<unknown>): string {
  if (secret) return HIDDEN;
  return urls === undefined ? text : hideUrlSecrets(text);
}

const DEFAULT = 'default';

/** Whether the setting was given by a flag or a variable. */
export function isGiven({ origin }: SettingInUse): boolean {
  return origin !== DEFAULT;
}

function findText(
  row: SettingRow<unknown>,
  source: SettingsSource,
): { readonly origin: string; readonly text: string } | undefined {
  const flagText = row.flag === undefined ? undefined : source.flag.get(row.flag);
  if (row.flag !== undefined && flagText !== undefined) return { origin: row.flag, text: flagText };
  const envText = row.env && source.env.get(row.env);
  if (row.env && envText) return { origin: row.env, text: envText };
  return row.default === undefined ? undefined : { origin: DEFAULT, text: row.default };
}
