// Caches the counters of each agent, upstream and model, so that a call needs one lookup instead of one per counter.

import type { Call } from '../../core/call/call.ts';
import type { Usage } from '../../core/call/usage.ts';
import { rememberLast } from '../../core/common/remember-last.ts';
import { modelName } from '../../core/estimate/model-family.ts';
import type { CounterSeries } from '../../runtime/telemetry.ts';
import type { Metrics } from '../metrics.ts';

/** Callers choose model names, so the cache is bounded. */
const MAX_REMEMBERED = 1_000;

type ModelSeries = {
  readonly input: CounterSeries;
  readonly cacheRead: CounterSeries;
  readonly cacheWrite: CounterSeries;
  readonly output: CounterSeries;
  /** Created at the first priced call, so a model without a price has no such series. */
  spend: CounterSeries | undefined;
  guessed: CounterSeries | undefined;
};

/** Counts tokens and dollars of settled calls. */
export class ModelCounters {
  readonly #metrics: Metrics;
  readonly #known = new Map<string, ModelSeries>();

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
  }

  /** Adds what a call used. `spendMicros` is undefined if the model has no price. */
  add(call: Call, usage: Usage, spendMicros: number | undefined, guessedMicros: number): void {
    const series = this.#seriesOf(call);
    series.input.add(usage.inputTokens);
    series.cacheRead.add(usage.cacheReadTokens);
    series.cacheWrite.add(usage.cacheWriteTokens);
    series.output.add(usage.outputTokens);
    if (spendMicros === undefined) return;
    series.spend ??= this.#metrics.spend.at(labelsOf(call));
    series.spend.add(spendMicros);
    if (guessedMicros === 0) return;
    series.guessed ??= this.#metrics.guessedSpend.at(labelsOf(call));
    series.guessed.add(guessedMicros);
  }

  #seriesOf(call: Call): ModelSeries {
    const key = toKey(call.agent, call.upstream, call.model);
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    if (this.#known.size >= MAX_REMEMBERED) this.#known.clear();
    const labels = labelsOf(call);
    const { tokens } = this.#metrics;
    const series: ModelSeries = {
      input: tokens.at({ ...labels, direction: 'input' }),
      cacheRead: tokens.at({ ...labels, direction: 'cache_read' }),
      cacheWrite: tokens.at({ ...labels, direction: 'cache_write' }),
      output: tokens.at({ ...labels, direction: 'output' }),
      spend: undefined,
      guessed: undefined,
    };
    this.#known.set(key, series);
    return series;
  }
}

const toKey = rememberLast(
  (agent: string, upstream: string, model: string) => `${agent}\n${upstream}\n${model}`,
);

function labelsOf(call: Call): { readonly agent: string; readonly upstream: string; readonly model: string } {
  return { agent: call.agent, upstream: call.upstream, model: modelName(call.model) };
}
