// Refunds an incident. Each write-off gets the same top-up, under the same id, as its own `budget add` command gives
// it. So it is refunded at most once, however commands are repeated, interrupted or mixed.

import type { BudgetAction } from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { namespaceOfBucket } from '../../core/budgets/budget-search.ts';
import { toTotals } from '../../core/budgets/incident.ts';
import type { RefundOutcome, RefundRequest, RefundTotal } from '../../core/budgets/refund.ts';
import {
  giveBackId,
  type HistoryRecord,
  type WriteOff,
  whyNotCounted,
} from '../../core/budgets/write-off.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import { reaches, type ViewerContext } from '../../core/page/viewer-context.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { type ActionState, type BudgetRegister, MAX_BATCH } from './budget-register.ts';

/** `reads` and `acts` are the user's permissions, and `rules` the active budgets. */
export type RefundParts = Pick<ViewerContext, 'reads' | 'acts'> & {
  readonly register: BudgetRegister;
  readonly clock: Clock;
  readonly rules: readonly Pick<LimitRule, 'id' | 'idleMs'>[];
};

type States = ReadonlyMap<string, ActionState>;

/** How long to wait for the owners. It is shorter than the command's timeout. */
const WAIT_MS = 30_000;

/** The number of concurrent writes. The top-ups of one key share a lane, so that they are queued in order. */
const LANES = 8;

/**
 * Queues a top-up for each write-off that still counts, and waits for the results. Write-offs that the user cannot see
 * are ignored.
 *
 * @throws If the store operation fails. Some top-ups may then be queued, and will be applied.
 */
export async function refundIncident(request: RefundRequest, parts: RefundParts): Promise<RefundTotal[]> {
  const { register, clock, reads, acts } = parts;
  const untilMs = clock.nowMs() + WAIT_MS;
  // Read the refunds first. Pruning deletes them after their write-offs, so no write-off appears unrefunded.
  const before = await register.states();
  const writeOffs = ((await register.incident(request.incident)) ?? []).filter(({ act: action }) => {
    const namespace = namespaceOfBucket(action.bucket);
    return reaches(reads, namespace) && namespace === (request.namespace ?? namespace);
  });
  const [wallMs, rules] = [Math.floor(clock.wallMs()), new Set(parts.rules.map(({ id }) => id))];
  const isReset = findResets(await register.history(), parts.rules, wallMs);
  const whySkipped = (writeOff: WriteOff<string>): RefundOutcome | undefined => {
    if (before.get(giveBackId(writeOff))?.outcome === 'done') return 'repeated';
    if (!reaches(acts, partsOfRule(writeOff.act.bucket.ruleId).namespace)) return 'denied';
    return whyNotCounted(writeOff, wallMs, rules) ?? (isReset(writeOff) ? 'reset' : undefined);
  };
  const open = writeOffs.filter((writeOff) => whySkipped(writeOff) === undefined);
  const lanes = Map.groupBy(toTopUps(open, request, wallMs), (_, at) => at % LANES).values();
  await Promise.all(Array.from(lanes, (keys) => queueAll(keys.flat(), request.incident, before, register)));
  await register.waitFor(open.map(giveBackId), untilMs);
  const after = open.length === 0 ? before : await register.states();
  const outcomes = Map.groupBy(writeOffs, (writeOff) => whySkipped(writeOff) ?? outcomeOf(writeOff, after));
  return [...outcomes].flatMap(([outcome, rows]) =>
    toTotals(rows).map(({ first, keys, units }) => ({
      ruleId: first.act.bucket.ruleId,
      outcome,
      keys,
      units,
    })),
  );
}

function keyOf({ ruleId, key }: BucketName): string {
  return JSON.stringify([ruleId, key]);
}

/**
 * Returns a function that tells whether a write-off's key has been reset since, which has forgiven it already. An idle
 * reset has no record, so it is assumed to happen at the earliest possible time.
 */
function findResets(history: readonly HistoryRecord[], rules: RefundParts['rules'], wallMs: number) {
  const undone = new Set(history.flatMap(({ act }) => (act.kind === 'undo' ? act.of : [])));
  const resets = history.filter(({ act }) => act.kind === 'reset' && !undone.has(act.id));
  const resetMs = new Map(resets.map(({ act }) => [keyOf(act.bucket), act.atMs]));
  const idleMs = new Map(rules.map((rule) => [rule.id, rule.idleMs]));
  return ({ act: { bucket, atMs } }: WriteOff<string>): boolean =>
    atMs <= (resetMs.get(keyOf(bucket)) ?? Number.NEGATIVE_INFINITY) ||
    wallMs >= atMs + (idleMs.get(bucket.ruleId) ?? Number.POSITIVE_INFINITY);
}

function outcomeOf(writeOff: WriteOff<string>, states: States): RefundOutcome {
  const { outcome = 'pending' } = states.get(giveBackId(writeOff)) ?? {};
  // The period had not ended when the top-up was queued.
  return outcome === 'expired' ? 'conflict' : outcome;
}

/**
 * Creates the top-ups of each key. They get ascending times that end at `wallMs`, because a key that evicts an action
 * rejects all others that are not newer.
 */
function toTopUps(
  writeOffs: readonly WriteOff<string>[],
  { by, reason }: RefundRequest,
  wallMs: number,
): BudgetAction[][] {
  const keys = Map.groupBy(writeOffs, ({ act: { bucket } }) => keyOf(bucket));
  return [...keys.values()].map((rows) =>
    rows.map((writeOff, at): BudgetAction => {
      const [id, atMs] = [giveBackId(writeOff), wallMs - (rows.length - 1 - at)];
      return { kind: 'add', units: writeOff.result.units, id, bucket: writeOff.act.bucket, by, reason, atMs };
    }),
  );
}

/** Queues the top-ups that are neither pending nor applied. */
async function queueAll(
  topUps: readonly BudgetAction[],
  incident: string,
  states: States,
  register: BudgetRegister,
): Promise<void> {
  const rest = topUps.filter(({ id }) => !['done', 'pending'].includes(states.get(id)?.outcome ?? ''));
  for (let at = 0; at < rest.length; at += MAX_BATCH) {
    // A conflict means that another command has queued one of them, so each retry has fewer left.
    if (!(await register.queue(rest.slice(at, at + MAX_BATCH), incident, states)))
      return queueAll(rest.slice(at), incident, await register.states(), register);
  }
}
