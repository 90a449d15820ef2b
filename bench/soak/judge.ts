// Evaluates a soak test: compares the sidecar's metrics with the upstream's and the callers' counts, and checks for
// memory growth.

import { median } from '../percentile.ts';
import { CALL_KINDS, type KindName, METERED_MODELS, UNCERTAIN_UPSTREAM } from './call-kinds.ts';
import type { Behaviour, Meter } from './metered-upstream.ts';

/** Resident memory fluctuates by up to 75 MiB even without a leak. It is checked to catch off-heap leaks. */
const MAX_GROWTH_MIB = { live: 8, resident: 64 } as const;

/** Allowance for the usage history's files, which are opened on the first write, possibly after the warm-up. */
const LATE_FILES = 8;

/** Gauges that do not count in-flight work. All others, including any added later, must be zero. */
const STANDING_GAUGES =
  /^flyball_(buckets|policy_revision|priority_weight|(limit|budget)_used_ratio|process_resident_memory_bytes|event_loop_delay_seconds)$/;

/** Open file descriptors. */
export type Descriptors = { readonly sockets: number; readonly others: number };

/** The final state after all calls have finished. */
export type Books = {
  /** The text of /metrics. */
  readonly metrics: string;
  readonly meter: Meter;
  readonly played: Readonly<Partial<Record<KindName, number>>>;
  /** The idle sidecar's file descriptors after warm-up and at the end. */
  readonly warm: Descriptors;
  readonly last: Descriptors;
};

/** A quantity counted both by the sidecar and independently. */
export type Count = { readonly what: string; readonly sidecar: number; readonly other: number };

/** Returns one message per discrepancy. */
export function judgeBooks(books: Books): readonly string[] {
  const { metrics, meter, warm, last } = books;
  const uncertain = sumOf(metrics, 'flyball_calls_total', { upstream: UNCERTAIN_UPSTREAM });
  return [
    ...openGauges(metrics).map((line) => `a gauge is not zero: ${line}`),
    ...toCounts(books)
      .filter(({ sidecar, other }) => sidecar !== other)
      .map(({ what, sidecar, other }) => `${what}: the sidecar has counted ${sidecar} of ${other}`),
    uncertain < meter.uncertainCalls &&
      `${meter.uncertainCalls} calls that were left early reached the upstream, and the sidecar has counted ${uncertain}`,
    meter.openCalls > 0 && `${meter.openCalls} calls are still open at the upstream`,
    last.sockets > warm.sockets && `open sockets have grown from ${warm.sockets} to ${last.sockets}`,
    last.others > warm.others + LATE_FILES && `open files have grown from ${warm.others} to ${last.others}`,
  ].filter((finding) => finding !== false);
}

/** A memory sample in MiB. `live` is the size of the heap and buffers after a full GC. */
export type Memory = { readonly live: number; readonly resident: number };

/** For each kind of memory, returns the medians of the first and last quarter of the samples after warm-up. */
export function toLevels(samples: readonly Memory[]) {
  const quarter = Math.ceil(samples.length / 4);
  return (['live', 'resident'] as const).map((kind) => {
    const mib = samples.map((sample) => sample[kind]);
    return { kind, warm: median(mib.slice(0, quarter)), last: median(mib.slice(-quarter)) };
  });
}

/** Returns one message for each kind of memory that has grown since the warm-up. */
export function judgeMemory(samples: readonly Memory[]): readonly string[] {
  return toLevels(samples)
    .filter(({ kind, warm, last }) => last - warm > MAX_GROWTH_MIB[kind])
    .map(
      ({ kind, warm, last }) =>
        `${kind} memory has grown from ${warm.toFixed(0)} MiB after the warm-up to ${last.toFixed(0)} MiB`,
    );
}

/** Returns all quantities that were counted on both sides. */
export function toCounts({ metrics, meter, played }: Books): readonly Count[] {
  const count = (what: string, sidecar: number, other: number): Count => ({ what, sidecar, other });
  const calls = (outcome: string, status: string): number =>
    sumOf(metrics, 'flyball_calls_total', { upstream: 'openai', outcome, status });
  const decisions = (labels: Labels): number => sumOf(metrics, 'flyball_decisions_total', labels);
  const tokens = (direction: string): number =>
    sum(METERED_MODELS.map((model) => sumOf(metrics, 'flyball_tokens_total', { model, direction })));
  const metered = (...behaviours: Behaviour[]): number =>
    sum(behaviours.map((each) => meter.calls[each] ?? 0));
  const got = (status: string): number =>
    // `Object.entries` widens the key type.
    sum(
      Object.entries(played).map(([name, times]) =>
        CALL_KINDS[name as KindName].expected === status ? times : 0,
      ),
    );
  return [
    count(
      'complete answers of the upstream',
      calls('ok', '2xx'),
      metered('complete', 'late', 'stream', 'late-usage'),
    ),
    count('complete answers that callers got', calls('ok', '2xx'), got('200') + metered('late-usage')),
    count('input tokens', tokens('input'), meter.inputTokens),
    count('output tokens', tokens('output'), meter.outputTokens),
    count('429 of the upstream', calls('ok', '4xx'), metered('429')),
    count('500 of the upstream', calls('ok', '5xx'), metered('500')),
    count('failures before an answer', calls('failed', '5xx'), metered('reset', 'not-http')),
    count('broken streams', calls('failed', '2xx'), metered('broken-stream')),
    count('calls left before their answer', calls('aborted', 'none'), metered('silent')),
    count(
      'calls left or ended in their stream',
      calls('aborted', '2xx'),
      metered('stalled-stream', 'endless-stream'),
    ),
    count(
      'calls ended by their budget',
      sumOf(metrics, 'flyball_budget_overruns_total', {}),
      metered('endless-stream'),
    ),
    count('forbidden calls', decisions({ class: 'FORBIDDEN' }), got('403')),
    count(
      'calls denied after a hold',
      decisions({ limit: 'short-hold', outcome: 'deny' }),
      played['held, then denied'] ?? 0,
    ),
    count('malformed requests', sumOf(metrics, 'flyball_bad_input_total', {}), got('400')),
    count(
      'ends of allowed calls',
      sumOf(metrics, 'flyball_calls_total', {}),
      decisions({ outcome: 'allow' }) + decisions({ outcome: 'hold' }),
    ),
  ];
}

type Labels = Readonly<Record<string, string>>;

function openGauges(metrics: string): readonly string[] {
  return [...metrics.matchAll(/^# TYPE (\S+) gauge$/gm)]
    .flatMap(([, name = '']) => (STANDING_GAUGES.test(name) ? [] : linesOf(metrics, name)))
    .filter((line) => valueIn(line) !== 0);
}

/** Sums the samples of a metric that have these labels. */
function sumOf(metrics: string, name: string, labels: Labels): number {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
  return sum(
    linesOf(metrics, name)
      .filter((line) => pairs.every((pair) => line.includes(pair)))
      .map(valueIn),
  );
}

function linesOf(metrics: string, name: string): readonly string[] {
  return metrics.match(new RegExp(`^${name}[{ ].*`, 'gm')) ?? [];
}

function valueIn(line: string): number {
  return Number(line.slice(line.lastIndexOf(' ')));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
