// Keeps rows in a stable order while their values change, because a moving row is hard to read or click.

import { useRef } from 'preact/hooks';

/** Keeps rows in the order first shown for this `question`. New rows fill any gaps, and the rest are appended. */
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
