// An in-memory data source for the web UI. Stops and verdicts follow the rules in core.

import type { Approval, ApproverVerdict } from '../../../core/approvals/approval.ts';
import { applyVerdict, type VerdictOutcome } from '../../../core/approvals/approval-list.ts';
import { toExtraAmount } from '../../../core/approvals/budget-question.ts';
import type { BudgetAction, BudgetRecord, BudgetResult } from '../../../core/budgets/budget-action.ts';
import { type BudgetSearch, type FoundBudgets, findBudgets } from '../../../core/budgets/budget-search.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';
import type { ActionHistory, PageLimit, PageState } from '../../../core/page/page-source.ts';
import { toAmountOf } from '../../../core/policy/value/amount.ts';
import { activeAt, applyAction, hasEffect, type StopAction } from '../../../core/stops/stop-action.ts';
import type { StopResult } from '../../../lib/admin/admin.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { PageSource } from '../../../web/server/page-source.ts';
import { bucketOf, NOW_MS, type Scene, type SceneLimit } from './scenes.ts';

export class ScriptedSource implements PageSource {
  readonly history: HistoryReader;
  readonly scene: Scene;
  readonly stops: StopAction[];
  readonly answers: Approval[] = [];
  readonly budgets: BudgetRecord[] = [];
  #book: readonly Approval[];
  readonly #clock: Clock;

  constructor(scene: Scene, history: HistoryReader, clock: Clock) {
    [this.scene, this.history, this.#clock] = [scene, history, clock];
    this.stops = [...scene.stops];
    this.#book = scene.approvals;
  }

  async state(): Promise<PageState> {
    const { agents, sidecars, limits, savedNote, processes } = this.scene;
    const views = limits.map((limit) => this.#toView(limit)).sort((a, b) => b.usedPercent - a.usedPercent);
    return {
      ...(savedNote && { savedNote, processes }),
      plans: this.scene.plans,
      revision: 14,
      ...(!savedNote && { policiesWithSelectors: new Set<string>() }),
      sidecars,
      agents,
      limits: views,
      omittedKeys: 0,
      stops: this.activeStops(),
      approvals: this.#book.filter(({ state }) => state === 'open'),
    };
  }

  async approvals(): Promise<readonly Approval[]> {
    return this.#book;
  }

  /** Replaces each cut with a text that tests can look for. */
  async approvalCall(id: string): Promise<string | undefined> {
    return this.#book.find((each) => each.id === id)?.shown.replace(/\[CUT: \d+ characters]/g, '...the end');
  }

  activeStops(): StopAction[] {
    return activeAt(this.stops.reduce<StopAction[]>(applyAction, []), this.#clock.wallMs());
  }

  async actions(): Promise<ActionHistory> {
    return { stops: this.stops, answers: this.answers, budgets: this.budgets, policies: this.scene.edits };
  }

  async stop(act: StopAction): Promise<StopResult> {
    if (!hasEffect(this.activeStops(), act)) return { outcome: 'unchanged' };
    this.stops.push(act);
    return { outcome: 'done' };
  }

  async answer(said: ApproverVerdict): Promise<VerdictOutcome> {
    const atMs = this.#clock.wallMs();
    const first = this.answers.find(({ id }) => id === said.id);
    if (first !== undefined && first.remember === undefined) return { outcome: 'unchanged', approval: first };
    const { list: book, result, answered } = applyVerdict(this.#book, said, atMs);
    this.#book = book;
    if (answered) this.answers.push(answered);
    const extra = answered && toExtraAmount(answered);
    if (extra) await this.changeBudget(extra);
    return result;
  }

  async findBudgets(search: BudgetSearch): Promise<FoundBudgets> {
    const buckets = this.scene.limits.filter(({ period }) => period).map(bucketOf);
    return findBudgets([...new Set(buckets.map(({ ruleId }) => ruleId))], () => buckets, search);
  }

  async changeBudget(act: BudgetAction): Promise<BudgetResult> {
    const limit = this.scene.limits.find((each) => isSame(bucketOf(each), act.bucket));
    const given = act.kind === 'undo' ? this.budgets.find((record) => record.act.id === act.of)?.act : act;
    if (limit === undefined) return { outcome: 'unknown' };
    if (given?.kind !== 'add') return { outcome: 'no-such-act' };
    const extra = this.extraOf(act.bucket) + (act.kind === 'undo' ? -given.units : given.units);
    const figures = { limit: limit.quota, extra, spent: limit.used, left: limit.quota + extra - limit.used };
    const result = { outcome: 'done', units: given.units, ...figures } as const;
    this.budgets.push({ act, result });
    return result;
  }

  /** The bucket's total top-ups. */
  extraOf(bucket: BucketName): number {
    const last = this.budgets.findLast(({ act }) => isSame(act.bucket, bucket))?.result;
    return last !== undefined && 'extra' in last ? last.extra : 0;
  }

  #toView(each: SceneLimit): PageLimit {
    const { policy, limit, unit, key, quota, used, period, windowSeconds, resetSeconds, stepsPerMinute } =
      each;
    const extra = period && this.budgets.length > 0 ? this.extraOf(bucketOf(each)) : 0;
    const { needed = 1 } = each;
    const [left, untilMs] = [quota + extra - used, NOW_MS + 1_000 * resetSeconds];
    const amount = (steps: number) => toAmountOf(unit, steps);
    return {
      policy,
      limit,
      unit,
      key,
      per: each.per ?? Object.keys(key),
      ...(left < needed && { shortage: { missing: needed - left, available: Math.max(0, left), untilMs } }),
      mode: 'Enforce',
      match: {},
      windowSeconds,
      resetSeconds,
      quota: amount(quota),
      burst: amount(quota),
      remaining: amount(left),
      ...(period && { period, timeZone: 'UTC' }),
      ...(extra > 0 && { extra: amount(extra), used: amount(used) }),
      ...(stepsPerMinute && { stepsPerMinute }),
      usedPercent: Math.floor((100 * used) / (quota + extra)),
    };
  }
}

function isSame(a: BucketName, b: BucketName): boolean {
  return a.ruleId === b.ruleId && a.key.join('\n') === b.key.join('\n');
}
