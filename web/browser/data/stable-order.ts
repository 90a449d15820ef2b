// Keeps rows in a stable order while their figures change, because a moving line is hard to read or click.

import { useRef } from 'preact/hooks';

/** The rows in the order in which they were first shown for this `question`. New ones fill the gaps, then follow. */
export function useStableOrder<Row>(
  rows: readonly Row[],
  question: string,
  keyOf: (row: Row) => string,
): Row[] {
  const shown = useRef({ question, keys: [] as string[] });
  const keys = shown.current.question === question ? shown.current.keys : [];
  const byKey = new Map(rows.map((row) => [keyOf(row), row]));
  const newRows = rows.filter((row) => !keys.includes(keyOf(row)));
  const placed = [...keys.flatMap((key) => byKey.get(key) ?? newRows.shift() ?? []), ...newRows];
  shown.current = { question, keys: placed.map(keyOf) };
  return placed;
}
