// Renders a table of settings, and how their values are written.

import { string } from '../../lib/runtime/setting-parsers.ts';
import type { SettingRow, SettingsTable } from '../../lib/runtime/settings.ts';
import { code, table, unique } from './markdown.ts';

type Row = SettingRow<unknown>;

const ANY_TEXT = string().hint;

/** One row per setting, followed by the forms of their values. The default of a secret is not shown. */
export function renderSettings(settings: SettingsTable): string {
  const rows = Object.values(settings);
  const cells = rows.map((row) => [
    codeOrDash(row.flag),
    codeOrDash(row.env),
    code(row.parser.form) + (row.parser.secret ? ' (secret)' : ''),
    codeOrDash(row.parser.secret ? undefined : row.default),
    row.doc,
  ]);
  const forms = renderForms(rows.map((row) => ({ name: nameOf(row), parser: row.parser })));
  return `${table(['flag', 'variable', 'form', 'default', 'what it does'], cells)}\n\n${forms}`.trimEnd();
}

/** Returns the setting's flag or environment variable name. */
export function nameOf({ flag, env }: Pick<Row, 'flag' | 'env'>): string {
  return flag ?? env ?? '-';
}

/**
 * One line per form, or one per setting if the settings of a form have different hints. Forms that explain themselves
 * are omitted: any text, and a list of choices.
 */
export function renderForms(
  rows: readonly { readonly name: string; readonly parser: Row['parser'] }[],
): string {
  const lines = rows
    .filter(({ parser }) => parser.hint !== ANY_TEXT && !parser.hint.startsWith('one of '))
    .map(({ name, parser: { form, hint } }) => {
      const isAlike = rows.every(({ parser }) => parser.form !== form || parser.hint === hint);
      return `- ${code(form)}${isAlike ? '' : ` of ${code(name)}`}: ${hint}`;
    });
  return unique(lines).sort().join('\n');
}

function codeOrDash(text: string | undefined): string {
  return text === undefined ? '-' : code(text);
}
