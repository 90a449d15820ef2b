// Formats messages about budget top-ups and resets.

import type { BudgetAction, BudgetDone, BudgetFailure } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { toKeyFlags, toSearchWords, valuesOfBucket } from '../../core/budgets/budget-search.ts';
import { toPartName } from '../../core/call/pod-name.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { toShownAmount } from '../terminal/shown-amount.ts';

/** The maximum length of a printed line. */
export const MAX_LINE = 2_048;

/** The cause of each failure, and its fix. */
export const FAILURES: Readonly<Record<BudgetFailure, string>> = {
  unknown: 'this budget is no longer active',
  forbidden: 'the limit is 0, which denies all calls: edit the policy',
  overflow:
    'the maximum number of keys is exceeded, so this key shares an overflow bucket with others: name that bucket as flyball top shows it, with the value "(overflow)"',
  'too-large': 'the amount is too large to represent exactly: specify a smaller amount',
  expired: 'the budget period has already ended',
  'at-hub': 'this budget spans all clusters: run the command against the hub',
  'no-such-act':
    'no change with this id found for this key in the current period: see the budget history command',
  spent: 'the entire amount is already spent, reserved by open calls, or reverted',
  'id-in-use': 'the id is already in use for another budget or key: choose a different --id',
  pending: 'the change is not saved yet, but may still be applied',
};

/** Explains why a change failed and how to fix it. */
export function describeFailure({ bucket, id }: BudgetAction, failure: BudgetFailure): string {
  const again = failure === 'pending' ? `: repeat the command with --id ${id}` : '';
  return `${describeBucket(bucket)}: ${FAILURES[failure]}${again}`;
}

/** Formats a successful change as two lines: the change itself and the resulting budget status. */
export function describeDone({ bucket, kind, id }: BudgetAction, done: BudgetDone): string {
  const { unit = 'Requests' } = partsOfRule(bucket.ruleId);
  // Amounts that a person has chosen are shown exactly.
  const [units, limit, extra] = [done.units, done.limit, done.extra].map((steps) =>
    amountOf(bucket.ruleId, steps),
  );
  const [spent, left] = [done.spent, done.left].map((steps) => toShownAmount(unit, steps));
  const reset = done.units === 0 ? 'already has its full limit; nothing was changed' : 'was reset';
  const what = { add: `was increased by ${units}`, reset, undo: `was reduced by ${units}` }[kind];
  const first =
    done.outcome === 'repeated'
      ? `${id} was already applied; nothing was changed`
      : `${describeBucket(bucket)} ${what}`;
  return `${first}\n${unit}: limit ${limit}, extra ${extra}, spent ${spent}, left ${left}`;
}

/** Like `describeDone`, but returns a single line that also names the user who made the change. */
export function describeChange(action: BudgetAction, done: BudgetDone): string {
  return toPrintable(`by ${action.by}: ${describeDone(action, done).replace('\n', '; ')}`, MAX_LINE);
}

/** Formats a bucket as shell-quoted arguments, such as `team/day --agent coder`. See `toSearchWords`. */
export function toBucketArguments(bucket: BucketName, form: 'label' | 'name' = 'label'): string {
  return toPrintable(toSearchWords(bucket, form), MAX_LINE);
}

/** Like `toBucketArguments`, but omits the flag that names a local process. Also returns the words for that process. */
export function withoutProcess(bucket: BucketName): { readonly words: string; readonly process: string } {
  const { label } = partsOfRule(bucket.ruleId);
  const { pod = '', ...others } = valuesOfBucket(bucket);
  const name = toPartName('pod', pod);
  if (bucket.kind !== 'key' || name === 'pod') return { words: toBucketArguments(bucket), process: '' };
  return {
    words: toPrintable(label + toKeyFlags(others), MAX_LINE),
    process: toPrintable(` of ${name} ${pod}`, MAX_LINE),
  };
}

/** Names a bucket for people, such as `team/day --agent coder`. */
export function describeBucket(bucket: BucketName): string {
  const { words, process } = withoutProcess(bucket);
  return words + process;
}

/** Formats an exact amount of a budget with its unit, such as `1.25 USD`. */
export function describeUnits(ruleId: string, steps: number): string {
  return `${amountOf(ruleId, steps)} ${partsOfRule(ruleId).unit}`;
}

function amountOf(ruleId: string, steps: number): string {
  return String(toAmountOf(partsOfRule(ruleId).unit ?? 'Requests', steps));
}
