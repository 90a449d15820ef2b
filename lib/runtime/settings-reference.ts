// Renders a settings table as the options of `--help`.

import { boolean } from './setting-parsers.ts';
import type { SettingRow, SettingsTable } from './settings.ts';

const BOOLEAN_FORM = boolean().form;

/** One flag in `--help`. `facts` lists the flag's default and environment variable in brackets, or is empty. */
type FlagHelp = { readonly typed: string; readonly doc: string; readonly facts: string };

/** The options of `--help`: the rows that have a flag. The default of a secret is not shown. */
export function describeFlags(table: SettingsTable): FlagHelp[] {
  const rows = Object.values(table).filter((row) => row.flag !== undefined);
  return rows.map((row) => ({ typed: headOf(row), doc: row.doc, facts: facts(row) }));
}

/** Formats the flag as the user types it. A boolean flag has no value. */
function headOf({ flag = '', short, parser }: SettingRow<unknown>): string {
  const typed = short === undefined ? flag : `${short}, ${flag}`;
  return parser.form === BOOLEAN_FORM ? typed : `${typed} ${parser.form}`;
}

function facts(row: SettingRow<unknown>): string {
  const shown = [shownDefault(row), row.env].filter((fact) => fact !== undefined);
  return shown.length === 0 ? '' : `[${shown.join(', ')}]`;
}

function shownDefault(row: SettingRow<unknown>): string | undefined {
  const isOff = row.parser.form === BOOLEAN_FORM && row.default === 'false';
  return row.default === undefined || row.parser.secret || isOff ? undefined : `default ${row.default}`;
}
