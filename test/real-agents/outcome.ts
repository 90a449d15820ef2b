// The result of one trial of `make clients`.

/** `cell` goes into the table. `text` is printed if there are failures. */
export type Outcome = {
  readonly cell: string | undefined;
  readonly failures: readonly string[];
  readonly text: string;
};

/** Appends the failures, if any, to the cell. */
export function toOutcome(
  cell: string | undefined,
  failures: readonly string[],
  { text }: Pick<Outcome, 'text'>,
): Outcome {
  if (failures.length === 0) return { cell, failures, text };
  return { cell: `${cell === undefined ? '' : `${cell}; `}FAILED: ${failures.join(', ')}`, failures, text };
}
