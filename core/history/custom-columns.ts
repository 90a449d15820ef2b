// The values of custom key parts in the usage history. Each kind of part has its own column. A column is a JSON object
// with sorted keys, '' if empty, or OTHERS if all of its values were merged.

import { type CustomPart, type CustomValues, UNKNOWN } from '../call/call.ts';
import { parseCustomValues } from '../call/custom-parts.ts';
import { parseJsonText } from '../common/json-text.ts';
import { type CustomColumn, OTHERS } from './hour-sum.ts';

/** The maximum column length. lib/admin/view-client.ts truncates longer strings. */
const MAX_COLUMN = 1_024;

export function columnOf(part: string): CustomColumn {
  if (part.startsWith('label:')) return 'labels';
  return part.startsWith('claim:') ? 'claims' : 'tags';
}

/**
 * Serializes values to columns deterministically. Missing values are omitted, and trailing values are dropped if a
 * column is too long.
 */
export function toColumns(values: CustomValues | undefined): Readonly<Record<CustomColumn, string>> {
  const known = Object.entries(values ?? {}).filter(([, value]) => value !== UNKNOWN);
  known.sort(([a], [b]) => (a < b ? -1 : 1));
  const toColumn = (column: CustomColumn): string => {
    const own = known.filter(([part]) => columnOf(part) === column);
    for (; own.length > 0; own.pop()) {
      const text = JSON.stringify(Object.fromEntries(own));
      if (text.length <= MAX_COLUMN) return text;
    }
    return '';
  };
  return { labels: toColumn('labels'), claims: toColumn('claims'), tags: toColumn('tags') };
}

/** The valid values in a column. Undefined if it has none, or was merged. */
export function parseColumn(text: string): CustomValues | undefined {
  return text.startsWith('{') && text.length <= MAX_COLUMN
    ? parseCustomValues(parseJsonText(text))
    : undefined;
}

/**
 * Extracts one key part's value from a column. Returns UNKNOWN if the calls had no value, and OTHERS if their values
 * were merged.
 */
export function valueIn(text: string, part: CustomPart): string {
  return text === OTHERS ? OTHERS : (parseColumn(text)?.[part] ?? UNKNOWN);
}

/**
 * The column of a row that merges rows with these differing values. It keeps the parts on which all of them agree.
 * An entry is undefined if that row's column is already OTHERS.
 */
export function mergeColumns(column: CustomColumn, all: readonly (CustomValues | undefined)[]): string {
  const merged: Record<string, string> = {};
  for (const values of all) for (const part in values) merged[part] = OTHERS;
  const shared = Object.entries(all[0] ?? {}).filter(
    ([part, value]) => value !== OTHERS && all.every((values) => values?.[part as CustomPart] === value),
  );
  const values = { ...merged, ...Object.fromEntries(shared) };
  // A truncated column would show the omitted parts as unknown.
  return shared.length === 0 || JSON.stringify(values).length > MAX_COLUMN
    ? OTHERS
    : toColumns(values)[column];
}
