// The interface through which `flyball budget` finds and changes budgets, and its implementation for a control plane.

import { replicaBody } from '../../admin/client.ts';
import { getRawView, postAction } from '../../admin/view-client.ts';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import {
  type BudgetAct,
  type BudgetRecord,
  type BudgetResult,
  parseBudgetRecord,
  parseBudgetResult,
} from '../../core/extra/budget-act.ts';
import { parseBucketName } from '../../core/extra/budget-name.ts';
import type { BudgetSearch, FoundBudgets } from '../../core/extra/budget-search.ts';
import { type HistoryRecord, parseWriteOff } from '../../core/extra/write-off.ts';
import { Problem } from '../../runtime/problem.ts';

/** Budgets that were found, and how to change them. */
export type BudgetMatches = FoundBudgets & {
  /** Where the budgets are, for messages: `at the control plane`. */
  readonly place: string;
  act(acts: readonly BudgetAct[]): Promise<readonly BudgetRecord[]>;
};

/** Every method, and `act` of the search result, rejects with a Problem that says what to do. */
export interface BudgetStore {
  find(search: BudgetSearch): Promise<BudgetMatches>;
  /** Every change that was applied and every write-off, the oldest first. */
  history(): Promise<readonly HistoryRecord[]>;
}

/** The budgets of a control plane, by the health address of one of its replicas. */
export function controlBudgets(control: URL): BudgetStore {
  const actOn = async (act: BudgetAct): Promise<BudgetRecord> => {
    const fetched = await postAction(control, actPath(act));
    // The replica may have stored the change before it failed.
    const isUnsure =
      fetched.kind === 'unavailable' || (fetched.kind === 'rejected' && fetched.status === 500);
    return {
      act,
      result: isUnsure ? { outcome: 'pending' } : toResult(replicaBody(fetched, control, 'budgets')),
    };
  };
  return {
    find: async (search) => ({
      ...toFound(replicaBody(await getRawView(control, searchPath(search)), control, 'budgets')),
      place: 'at the control plane',
      act: (acts) => Promise.all(acts.map(actOn)),
    }),
    history: async () => {
      const body = replicaBody(await getRawView(control, '/v1/budgets/history'), control, 'budgets');
      return listOf(body).flatMap<HistoryRecord>(
        (data) => parseBudgetRecord(data) ?? parseWriteOff(data) ?? [],
      );
    },
  };
}

/** The path for a search, at a replica or at a running sidecar. */
export function searchPath({ limit, key }: BudgetSearch): string {
  return `/v1/budgets?${new URLSearchParams({ limit, ...key })}`;
}

/** The path for a change, at a replica or at a running sidecar. */
export function actPath(act: BudgetAct): string {
  return `/v1/budget?${new URLSearchParams({ act: JSON.stringify(act) })}`;
}

/** Parses the response to a search. Invalid entries are skipped. */
export function toFound(body: unknown): FoundBudgets {
  const { rules, buckets } = mapOf(body);
  return {
    rules: listOf(rules).filter((id) => typeof id === 'string'),
    buckets: listOf(buckets).flatMap((data) => parseBucketName(data) ?? []),
  };
}

/** Parses the response to a change. Throws a Problem if it is invalid. */
export function toResult(body: unknown): BudgetResult {
  const result = parseBudgetResult(body);
  if (result !== undefined) return result;
  throw new Problem(
    'UNAVAILABLE',
    'the request was not understood: use the same version of flyball on both sides',
  );
}
