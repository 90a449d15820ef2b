// Checks the usage history for gradual growth once per UTC day. Processes that share a history also share their record
// of sent notices, so only one of them reads the history, and none repeats a notice.

import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import { type PolicyName, policyLabel } from '../../core/denial/denial.ts';
import { DAILY_GROUPS, type DailyUsage, toDailyUsage } from '../../core/history/daily-usage.ts';
import { findGrowth, GROWTH_DAYS, type Growth, WEEK_DAYS } from '../../core/history/growth.ts';
import { toGrowthSentences } from '../../core/history/growth-words.ts';
import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { RunawayReport } from '../../core/notices/runaway-notices.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Log } from '../runtime/log.ts';
import { toPrintable } from '../runtime/printable.ts';
import { digestOf } from '../wire/digest.ts';
import type { NoticeMetrics } from './notice-metrics.ts';
import type { SentNotices } from './sent-notices.ts';

export type GrowthCheckParts = {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: Log;
  readonly metrics: Pick<NoticeMetrics, 'creeps'>;
  readonly history: HistoryReader;
  readonly sent: SentNotices;
  /** Returns the policy that enables runaway detection in a namespace. Other namespaces get no notice. */
  policyOf(namespace: string): Pick<PolicyName, 'namespace' | 'name'> | undefined;
  report(namespace: string, report: RunawayReport): void;
};

/** A target gets no further notice in the same week and in this many more. By then its usage is in the baseline. */
const QUIET_WEEKS = 2;

/** Bounds the records that one namespace adds in a day. Further targets are reported on the following days. */
const MAX_REPORTED = 20;

const MAX_TEXT_LENGTH = 2_000;

export class GrowthCheck {
  readonly #parts: GrowthCheckParts;
  #checkedHour: number | undefined;
  #running = Promise.resolve();
  #isClosed = false;

  constructor(parts: GrowthCheckParts) {
    this.#parts = parts;
  }

  /**
   * Runs today's check unless some process already has, and resolves when it ends. It may be called often, because it
   * makes only one attempt in each hour. Never rejects.
   */
  run(): Promise<void> {
    const { clock, log } = this.#parts;
    const hour = Math.floor(clock.wallMs() / HOUR_MS);
    if (hour === this.#checkedHour) return this.#running;
    this.#checkedHour = hour;
    this.#running = this.#check(Math.floor((hour * HOUR_MS) / DAY_MS)).catch((error: unknown) => {
      if (!this.#isClosed) log.warn('failed to check the usage history for growth', { error });
    });
    return this.#running;
  }

  /** Like `run`, but only one process tries each day, so that a slow history cannot delay every exit. */
  async runAtExit(): Promise<void> {
    const { clock, sent } = this.#parts;
    const key = digestOf(['growth check at exit', String(Math.floor(clock.wallMs() / DAY_MS))]);
    const claim = async (): Promise<boolean> => {
      if ((await sent.claim(key)) !== 'claimed') return false;
      await sent.settle(key, true);
      return true;
    };
    // If the records cannot be written, `run` reports that.
    if (await claim().catch(() => true)) await this.run();
  }

  /** Abandons a check that is still reading. Another process repeats it once its claim has expired. */
  close(): void {
    this.#isClosed = true;
  }

  async #check(today: number): Promise<void> {
    const { sent } = this.#parts;
    const key = digestOf(['growth check', String(today)]);
    if ((await sent.claim(key)) !== 'claimed') return;
    const days = await this.#read(today);
    if (this.#isClosed) return;
    for (const [namespace, found] of Map.groupBy(findGrowth(days), ({ target }) => target.namespace))
      await this.#report(namespace, found, Math.floor(today / WEEK_DAYS));
    await sent.settle(key, true);
  }

  /** Reads one day at a time, which bounds memory. */
  async #read(today: number): Promise<DailyUsage[]> {
    const days: DailyUsage[] = [];
    for (let day = today - GROWTH_DAYS; day < today && !this.#isClosed; day += 1) {
      const span = { fromMs: day * DAY_MS, toMs: (day + 1) * DAY_MS };
      days.push(toDailyUsage(await this.#parts.history.query({ ...span, by: DAILY_GROUPS })));
    }
    return days;
  }

  async #report(namespace: string, found: readonly Growth[], week: number): Promise<void> {
    const { sent, metrics, policyOf, report } = this.#parts;
    const policy = policyOf(namespace);
    if (policy === undefined) return;
    const fresh: Growth[] = [];
    for (const growth of found)
      if (fresh.length < MAX_REPORTED && (await sent.claim(keyOf(growth, week))) === 'claimed')
        fresh.push(growth);
    if (fresh.length === 0) return;
    const sentences = toPrintable(toGrowthSentences(fresh), MAX_TEXT_LENGTH);
    report(namespace, { rule: 'creep', agent: '', sentences });
    for (const growth of fresh) {
      const { upstream, kind } = growth.target;
      metrics.creeps.at({ policy: policyLabel(policy), upstream, kind }).add(1);
      for (let ahead = 0; ahead <= QUIET_WEEKS; ahead += 1)
        await sent.settle(keyOf(growth, week + ahead), true);
    }
  }
}

function keyOf({ key }: Growth, week: number): string {
  return digestOf(['growth', key, String(week)]);
}
