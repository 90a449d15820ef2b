// Adds and reverts budget top-ups from the web UI. Failures reject with a Problem.

import { randomBytes } from 'node:crypto';
import { type BudgetChange, type BudgetFailure, isDone } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { keyIdOfBucket } from '../../core/budgets/budget-search.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import type { ActionReply } from '../../core/page/action-api.ts';
import { describeAmount } from '../../core/page/amount-words.ts';
import { describeRecipient } from '../../core/page/key-words.ts';
import type { ShownLimit } from '../../core/page/shown-limits.ts';
import { namespaceOfPolicy, reaches, type ViewerContext } from '../../core/page/viewer-context.ts';
import { toKeyId } from '../../core/view/limit-view.ts';
import { checkRight } from '../../lib/admin/rights.ts';
import { Problem, type ProblemCode } from '../../lib/runtime/problem.ts';
import type { ActionContext } from './action-context.ts';
import { toUndoToken } from './undo-token.ts';

const FAILURES: Readonly<Record<BudgetFailure, readonly [ProblemCode, string]>> = {
  unknown: ['NOT_FOUND', 'This budget is no longer active.'],
  forbidden: ['INVALID', 'This budget has a limit of 0, which forbids all calls: edit the policy.'],
  'at-hub': ['INVALID', 'This budget is shared by all clusters: change it at the hub.'],
  overflow: [
    'INVALID',
    'This key shares an overflow bucket with other keys, because the limit has too many keys: edit the policy.',
  ],
  'too-large': ['INVALID', 'The amount is too large to count exactly: enter a smaller amount.'],
  expired: ['CONFLICT', 'The budget period has already ended.'],
  'no-such-act': ['NOT_FOUND', 'Top-up not found in the current budget period.'],
  spent: ['CONFLICT', 'The entire top-up is already spent, reserved by running calls, or reverted.'],
  'id-in-use': ['CONFLICT', 'This change was already made to another budget: reload the page and try again.'],
  pending: [
    'UNAVAILABLE',
    'The change is not saved yet, but may still be applied: check the Activity view before you repeat it.',
  ],
};

/** An applied top-up, identified by its action id. */
export type AddedAmount = { readonly id: string; readonly bucket: BucketName };

/**
 * Adds a top-up for the current period. `limit` is undefined if no limit with the requested id is visible to the
 * viewer.
 */
export async function allowMore(
  acting: ActionContext,
  limit: ShownLimit | undefined,
  units: number,
): Promise<ActionReply> {
  if (limit === undefined) throw new Problem('NOT_FOUND', 'This limit no longer exists.');
  const { policy, name, key, unit, period } = limit.row;
  checkRight(acting.context.acts, namespaceOfPolicy(policy));
  if (period === null)
    throw new Problem('INVALID', 'Only budgets can be topped up. To change a rate, edit the policy.');
  const { verifiedUser = '', project = '' } = limit.view;
  const search = {
    limit: `${policy}/${name}`,
    project,
    key: { ...key, ...(verifiedUser && { user: verifiedUser }) },
  };
  const [bucket, other] = (await acting.source.findBudgets(search)).buckets.filter(
    (each) => keyIdOfBucket(each) === toKeyId(limit.view),
  );
  if (bucket === undefined || other !== undefined)
    throw new Problem(
      'NOT_FOUND',
      'This row does not match exactly one budget key: use the budget add command.',
    );
  const { id, result } = await change(acting, bucket, { kind: 'add', units });
  if (!isDone(result)) throw new Problem(...FAILURES[result.outcome]);
  const message = `Allowed ${describeAmount(unit, units)} more for ${describeRecipient(limit.row)}.`;
  return { message, undo: toUndoToken({ of: 'extra', id, bucket }) };
}

/** Returns a function that gives the undo token of a top-up by its id, if the viewer may revert it. */
export function createTopUpUndos(revertible: ReadonlyMap<string, BucketName>, { acts }: ViewerContext) {
  return (id: string): string | undefined => {
    const bucket = revertible.get(id);
    const mayAct = bucket && reaches(acts, partsOfRule(bucket.ruleId).namespace);
    return mayAct ? toUndoToken({ of: 'extra', id, bucket }) : undefined;
  };
}

/** Reverts the unspent part of each top-up. All must have the same unit. */
export async function revertTopUps(
  acting: ActionContext,
  topUps: readonly AddedAmount[],
): Promise<ActionReply> {
  const rules = topUps.map(({ bucket }) => partsOfRule(bucket.ruleId));
  for (const { namespace } of rules) checkRight(acting.context.acts, namespace);
  let [units, failure]: [number, BudgetFailure] = [0, 'no-such-act'];
  for (const { id: of, bucket } of topUps) {
    const { result } = await change(acting, bucket, { kind: 'undo', of });
    if (isDone(result)) units += result.units;
    else failure = result.outcome;
  }
  if (units === 0) throw new Problem(...FAILURES[failure]);
  return {
    message: `Reverted ${describeAmount(rules[0]?.unit ?? 'Requests', units)} of the top-up.`,
    undo: null,
  };
}

async function change({ source, context, by }: ActionContext, bucket: BucketName, what: BudgetChange) {
  const id = `page-${randomBytes(8).toString('hex')}`;
  return {
    id,
    result: await source.changeBudget({ ...what, id, bucket, by, reason: '', atMs: context.wallMs }),
  };
}
