// Reads this process's limits for the web UI. Budgets are sampled in the background, so that a forecast is ready for
// the first viewer.

import { walkBudgets } from '../../core/notices/budget-keys.ts';
import type { PageLimits } from '../../core/page/page-source.ts';
import { SAMPLE_MS, UsageTrend } from '../../core/page/usage-trend.ts';
import { type LimitsSource, MostUsedKeys } from '../../core/view/limit-view.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { inSteps } from '../../lib/runtime/in-steps.ts';

/**
 * The ratio of idle time to sampling time. Keeps sampling at about 1 % of the time, even with hundreds of thousands of
 * keys.
 */
const REST_PER_WORK = 99;
const MAX_REST_MS = 30_000;

export class LimitSampler {
  readonly #source: LimitsSource;
  readonly #clock: Clock;
  readonly #trend = new UsageTrend();
  #timer: Timer | undefined;
  #sampling: Generator<undefined, void> | undefined;

  constructor(source: LimitsSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  read(): PageLimits {
    return this.#trend.read(this.#source, this.#clock.nowMs());
  }

  /** Samples now, and then periodically until `stop`. Does not keep the process alive. */
  start(): void {
    this.#sampling = this.#sample();
    void inSteps(this.#sampling);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#sampling?.return();
  }

  *#sample(): Generator<undefined, void> {
    const startMs = this.#clock.nowMs();
    const budgets = this.#source.rules.filter(({ shape }) => shape.calendar !== undefined);
    const keys = new MostUsedKeys();
    yield* walkBudgets(this.#source, (rule) => (entry) => keys.add({ rule, entry }), budgets);
    this.#trend.sample(budgets, keys.select(), startMs);
    const restMs = Math.max(SAMPLE_MS, REST_PER_WORK * (this.#clock.nowMs() - startMs));
    this.#timer = this.#clock.after(Math.min(restMs, MAX_REST_MS), () => this.start()).unref();
  }
}
