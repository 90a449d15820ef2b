// Admin actions restricted to one user's permissions. Inputs are untrusted, so their actor, permissions and timestamp
// are overwritten with verified values.

import type { ApproverVerdict } from '../../../core/approvals/approval.ts';
import type { VerdictOutcome } from '../../../core/approvals/approval-list.ts';
import type { BudgetAction } from '../../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import { type BudgetSearch, type FoundBudgets, isNamed } from '../../../core/budgets/budget-search.ts';
import { toPage } from '../../../core/budgets/history-page.ts';
import { MAX_ID_LENGTH } from '../../../core/call/call.ts';
import type { KeyRecord } from '../../../core/gateway/key-record.ts';
import type { HistoryQuery } from '../../../core/history/usage-history.ts';
import { namespaceOfRequest } from '../../../core/page/causes.ts';
import { fromAuthor } from '../../../core/page/sentences.ts';
import { type NamespaceScope, reaches } from '../../../core/page/viewer-context.ts';
import { MAX_REASON_LENGTH } from '../../../core/policy/stop-rule.ts';
import { partsOf } from '../../../core/stops/target-words.ts';
import type { ReplicaAdmin } from '../../../lib/admin/admin.ts';
import { filteredAdmin } from '../../../lib/admin/filtered-admin.ts';
import { authorizeStop, checkRight } from '../../../lib/admin/rights.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { isOneLine, toPrintable } from '../../../lib/runtime/printable.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Viewer } from '../../../web/server/access.ts';

const MAY_NOT_VIEW = 'Permission denied: you may not view this namespace. Choose another namespace.';

/**
 * Restricts `whole` to a user's permissions.
 *
 * @throws Problem (FORBIDDEN, INVALID, CONFLICT, EXHAUSTED) from any method, in addition to the errors of `whole`. The
 * message includes the fix.
 */
export function userAdmin(whole: ReplicaAdmin, user: Viewer, clock: Pick<Clock, 'wallMs'>): ReplicaAdmin {
  const { name: by, reads, acts } = user;
  const admin = filteredAdmin(whole, { reads, shown: reads });
  const signed = () => ({ by, atMs: Math.floor(clock.wallMs()) });
  // Do not spread `admin`: a new action must fail to compile until it has a permission check.
  return {
    stops: admin.stops,
    stopHistory: admin.stopHistory,
    stopReach: admin.stopReach,
    stop: async (action) => {
      checkReason(action.reason);
      for (const [part, glob] of partsOf(action.target)) checkText(`the ${part}`, glob, MAX_ID_LENGTH);
      return whole.stop(authorizeStop(acts, { ...action, ...signed() }, await whole.stops()));
    },
    approvals: admin.approvals,
    approvalCall: admin.approvalCall,
    approvalHistory: admin.approvalHistory,
    answer: (given) => recordVerdict(admin, acts, { ...given, by }),
    findBudgets: (search) => findBudgets(whole, reads, search),
    budgetHistory: async (page) => toPage(await admin.budgetHistory(), page),
    changeBudget: async (action) => {
      checkReason(action.reason);
      checkRight(acts, partsOfRule(action.bucket.ruleId).namespace);
      if (acts !== 'all') await checkId(whole, action);
      return whole.changeBudget({ ...action, ...signed() });
    },
    refund: async (request) => {
      checkReason(request.reason);
      return whole.refund({ ...request, by }, { reads, acts });
    },
    usage: async (query) => whole.usage(narrowQuery(query, reads)),
    openJobs: admin.openJobs,
    agents: async (namespace) =>
      (await whole.agents(namespace)).filter((each) => reaches(reads, each.namespace)),
    keyRecords: async (query) => {
      if (!reaches(reads, query.namespace)) throw new Problem('FORBIDDEN', MAY_NOT_VIEW);
      return whole.keyRecords(query);
    },
    recordKeys: async ({ namespace, records }) => {
      checkRight(acts, namespace);
      return whole.recordKeys({ namespace, records: records.map((record) => withAuthor(record, signed())) });
    },
  };
}

function withAuthor(record: KeyRecord, author: { readonly by: string; readonly atMs: number }): KeyRecord {
  if (record.kind === 'token') return { ...record, issuer: record.issuer && author.by };
  return 'by' in record ? { ...record, ...author } : record;
}

function checkReason(reason: string): void {
  if (!isOneLine(reason, MAX_REASON_LENGTH))
    throw new Problem(
      'INVALID',
      `the reason must be one line of at most ${MAX_REASON_LENGTH} printable characters`,
    );
}

function checkText(what: string, text: string, maxLength: number): void {
  if (toPrintable(text, maxLength) !== text)
    throw new Problem('INVALID', `${what} must be one line of at most ${maxLength} characters`);
}

/**
 * Records a verdict. A user with namespace-level permissions can replace only their own verdict, because any other
 * verdict may come from a more privileged user. They can withdraw any remembered approval, which allows nothing.
 */
async function recordVerdict(
  admin: ReplicaAdmin,
  acts: NamespaceScope,
  given: ApproverVerdict,
): Promise<VerdictOutcome> {
  const request = (await admin.approvals()).find(({ id }) => id === given.id);
  if (request === undefined) return { outcome: 'unknown' };
  checkRight(acts, namespaceOfRequest(request));
  if (request.remember !== undefined && !given.isYes) return admin.answer(given);
  const result = await admin.answer(given, acts !== 'all' && fromAuthor(request.by).who !== given.by);
  if (result.outcome !== 'unchanged' || (result.approval.state === 'denied') !== given.isYes) return result;
  const { who } = fromAuthor(result.approval.by);
  throw new Problem(
    'CONFLICT',
    `${who} has already given a verdict: ask them or a cluster administrator to change it`,
  );
}

async function findBudgets(
  whole: ReplicaAdmin,
  reads: NamespaceScope,
  search: BudgetSearch,
): Promise<FoundBudgets> {
  if (reads === 'all') return whole.findBudgets(search);
  if (search.limit.startsWith('/')) checkRight(reads, undefined);
  const all = await whole.findBudgets({ limit: '', key: {} });
  const rules = all.rules.filter((id) => reaches(reads, partsOfRule(id).namespace));
  // Search by full name. A short name also matches keys in other namespaces, and those could push this namespace's keys
  // out of the results.
  const names = new Set(rules.filter((id) => isNamed(id, search.limit)).map((id) => partsOfRule(id).name));
  const found = await Promise.all([...names].map((limit) => whole.findBudgets({ ...search, limit })));
  return { rules, buckets: found.flatMap(({ buckets }) => buckets) };
}

/**
 * Checks the id of a budget change. All budgets share one id space, and a repeated id returns the first result. An id
 * from another budget is therefore rejected, because it would leak that budget's figures. So is an id that is reserved
 * for an approval.
 */
async function checkId(whole: ReplicaAdmin, { id, bucket }: BudgetAction): Promise<void> {
  const used = (await whole.budgetHistory()).find(({ act }) => act.id === id);
  if (id.startsWith('approval-') || (used !== undefined && used.act.bucket.ruleId !== bucket.ruleId))
    throw new Problem('CONFLICT', `the id "${id}" is already in use: choose a different --id`);
}

function narrowQuery(query: HistoryQuery, reads: NamespaceScope): HistoryQuery {
  if (reads === 'all') return query;
  const namespace = query.where?.namespace ?? [...reads];
  if (namespace.length === 0 || !namespace.every((each) => reads.has(each)))
    throw new Problem('FORBIDDEN', MAY_NOT_VIEW);
  return { ...query, where: { ...query.where, namespace } };
}
