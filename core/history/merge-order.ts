// The order in which the usage history gives up detail, wherever it must merge rows. docs/reference/usage.md lists it.

import { type CustomPart, type CustomValues, UNKNOWN } from '../call/call.ts';
import { isCustomPart, MAX_CUSTOM_PARTS } from '../call/custom-parts.ts';
import { columnOf } from './custom-columns.ts';
import { type CustomColumn, type Dimension, type HourSum, OTHERS } from './hour-sum.ts';

/** What a row can lose, apart from single custom key parts. */
export type Detail = Dimension | 'hourMs';

/** One step of merging. Rows are merged if they differ only in `givenUp`, and in custom parts that are not `kept`. */
export type MergeStep = {
  readonly givenUp: ReadonlySet<Detail>;
  /** The custom key parts that must be equal. Undefined means all of them. */
  readonly kept?: readonly CustomPart[] | undefined;
  /** Selects the rows that the step may merge. Undefined means all of them. */
  readonly applies?: ((sum: HourSum) => boolean) | undefined;
};

/** When the hours of a UTC day are merged: before users, only before agents, or not at all. */
export type HourOrder = 'early' | 'late' | 'never';

const SESSION = ['session', 'client'] as const;
const SUBJECT = ['tool', 'model', 'upstream'] as const;

/** Callers choose tags, so a flood of tags must not erase verified claims or labels. */
const COLUMN_ORDER: readonly CustomColumn[] = ['tags', 'claims', 'labels'];

function hasReason({ reason }: HourSum): boolean {
  return reason !== '' && reason !== OTHERS;
}

/** The steps that merge users, except those of denials. `lost` is what earlier steps gave up. */
function toUserSteps(lost: readonly Detail[], kept?: readonly CustomPart[]): MergeStep[] {
  return [
    { kept, givenUp: new Set([...lost, ...SUBJECT]), applies: hasReason },
    {
      kept,
      givenUp: new Set([...lost, ...SUBJECT, 'user']),
      applies: (sum) => hasReason(sum) && !sum.denied,
    },
    { kept, givenUp: new Set([...lost, 'user']), applies: (sum) => !hasReason(sum) },
  ];
}

/** The first steps only. They keep every custom key, the spending on every model, and the user of every denial. */
export const USER_STEPS: readonly MergeStep[] = [{ givenUp: new Set(SESSION) }, ...toUserSteps(SESSION)];

/**
 * All steps for the rows of one namespace, which must fit into `room` rows. `columns` are the distinct values of their
 * custom columns.
 */
export function toMergeSteps(columns: Iterable<CustomValues>, room: number, hours: HourOrder): MergeStep[] {
  const parts = toKeptParts(columns, room);
  const steps: MergeStep[] = [{ givenUp: new Set(SESSION) }];
  const lost: Detail[] = [...SESSION];
  const giveUp = (details: readonly Detail[], kept = parts): void => {
    lost.push(...details);
    steps.push({ kept, givenUp: new Set(lost) });
  };
  giveUp([]);
  if (hours === 'early') giveUp(['hourMs']);
  steps.push(...toUserSteps(lost, parts));
  steps.push({ kept: parts, givenUp: new Set([...lost, ...SUBJECT, 'user']), applies: hasReason });
  giveUp(['user', 'tool']);
  giveUp(['model', 'upstream']);
  giveUp(['reason', 'limit']);
  if (hours === 'late') giveUp(['hourMs']);
  giveUp(['agent', 'project', 'policies']);
  for (let gone = 1; gone < parts.length; gone++) giveUp([], parts.slice(gone));
  giveUp(COLUMN_ORDER, []);
  return steps;
}

/**
 * The custom parts that outlast users, in the order in which they are given up. A part whose values alone would take
 * half of the room is left out, because it identifies requests or users rather than customers.
 */
function toKeptParts(columns: Iterable<CustomValues>, room: number): CustomPart[] {
  const values = new Map<string, Set<string>>();
  for (const column of columns)
    for (const [part, value = UNKNOWN] of Object.entries(column))
      values.getOrInsert(part, new Set()).add(value);
  const sizeOf = (part: string): number => values.get(part)?.size ?? 0;
  const mostValuesFirst = [...values.keys()]
    .filter(isCustomPart)
    .filter((part) => sizeOf(part) <= room / 2)
    .sort((a, b) => sizeOf(b) - sizeOf(a) || (a < b ? -1 : 1));
  // Each part adds a step, so their number is bounded.
  return COLUMN_ORDER.flatMap((column) =>
    mostValuesFirst.filter((part) => columnOf(part) === column).slice(-2 * MAX_CUSTOM_PARTS),
  );
}
