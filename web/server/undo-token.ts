// The token that undoes an action. It grants no permissions, so the sender still needs permission for the undo
// operation. Any replica can read the token.

import { ACTION_ID } from '../../core/budgets/budget-action.ts';
import { parseBucketName } from '../../core/budgets/budget-name.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { Problem } from '../../lib/runtime/problem.ts';

export type UndoToken =
  /** Undoes a stop or resume. `id` identifies its target, and `second` is the stored time of the action. */
  | { readonly of: 'stop' | 'resume'; readonly id: string; readonly second: number }
  | { readonly of: 'extra'; readonly id: string; readonly bucket: BucketName }
  | { readonly of: 'remembered'; readonly id: string }
  /** Reverts the top-ups that these approvals granted. */
  | { readonly of: 'answers'; readonly ids: readonly string[] };

export function toUndoToken(undo: UndoToken): string {
  return Buffer.from(JSON.stringify(undo)).toString('base64url');
}

/**
 * Parses an undo token.
 *
 * @throws Problem (INVALID) if it is malformed.
 */
export function parseUndoToken(token: unknown): UndoToken {
  const data = decode(token);
  const { of, id, second, ids } = data;
  const bucket = parseBucketName(data.bucket);
  if ((of === 'stop' || of === 'resume') && isId(id) && typeof second === 'number') return { of, id, second };
  if (of === 'extra' && isId(id) && bucket !== undefined) return { of, id, bucket };
  if (of === 'remembered' && isId(id)) return { of, id };
  if (of === 'answers' && Array.isArray(ids) && ids.every(isId)) return { of, ids };
  throw new Problem('INVALID', '"undo" must be the token that the action returned.');
}

function decode(token: unknown): Readonly<Record<string, unknown>> {
  try {
    const data: unknown = JSON.parse(Buffer.from(String(token), 'base64url').toString());
    return isMap(data) ? data : {};
  } catch {
    return {};
  }
}

function isId(id: unknown): id is string {
  return typeof id === 'string' && ACTION_ID.test(id);
}
