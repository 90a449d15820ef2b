// Renders a settings table as the options of `--help`.

import { boolean } from './setting-parsers.ts';
import type { SettingRow, SettingsTable } from './settings.ts';

const BOOLEAN_FORM = boolean().form;

/** One setting in `--help`. `facts` lists its default and environment variable in brackets, or is empty. */
export type SettingHelp = { readonly typed: string; readonly doc: string; readonly facts: string };

/** The options of `--help`: the rows that have a flag. The default of a secret is not shown. */
export function describeFlags(table: SettingsTable): SettingHelp[] {
  const rows = Object.values(table).filter((row) => row.flag !== undefined);
  return rows.map((row) => ({
    typed: headOf(row),
    doc: row.doc,
    facts: toFacts(shownDefault(row), row.env),
  }));
}

/** Like `describeFlags`, for the rows that have only an environment variable. */
export function describeVariables(table: SettingsTable): SettingHelp[] {
  return Object.values(table)
    .filter((row) => row.flag === undefined)
    .map((row) => ({
      typed: `${row.env}=${row.parser.form}`,
      doc: row.doc,
      facts: toFacts(shownDefault(row)),
    }));
}

/** Formats the flag as the user types it. A boolean flag has no value. */
function headOf({ flag = '', short, parser }: SettingRow<unknown>): string {
  const typed = short === undefined ? flag : `${short}, ${flag}`;
  return parser.form === BOOLEAN_FORM ? typed : `${typed} ${parser.form}`;
}

function toFacts(...facts: (string | undefined)[]): string {
  const shown = facts.filter((fact) => fact !== undefined);
  return shown.length === 0 ? '' : `[${shown.join(', ')}]`;
}

function shownDefault(row: SettingRow<unknown>): string | undefined {
  const isOff = row.parser.form === BOOLEAN_FORM && row.default === 'false';
  return row.default === undefined || row.parser.secret || isOff ? undefined : `default ${row.default}`;
}
