// Records call events in the decision log, the metrics and the usage totals. Events are batched and recorded at the end
// of each event loop turn, so no call waits for this.

import { findShortBudget } from '../../../core/budgets/short-budget.ts';
import type { Call } from '../../../core/call/call.ts';
import type { Usage } from '../../../core/call/usage.ts';
import type { Chain } from '../../../core/chain/chain.ts';
import { rememberLast } from '../../../core/common/remember-last.ts';
import type { ModelChange } from '../../../core/decide/cheaper-models.ts';
import { toViolation } from '../../../core/decide/deny.ts';
import { isCapacityReason } from '../../../core/denial/capacity.ts';
import {
  type Denial,
  isUpstreamFailure,
  policyLabel,
  type Reason,
  type Violation,
} from '../../../core/denial/denial.ts';
import { deniedRouteOf } from '../../../core/denial/route.ts';
import { modelName } from '../../../core/estimate/model-family.ts';
import type { CauseFacts } from '../../../core/page/denial-cause.ts';
import { policyOf } from '../../../core/policy/plan.ts';
import type { Priorities } from '../../../core/policy/priority.ts';
import type { LimitStatus, Warning } from '../../../core/view/limit-status.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { OTHER } from '../../../lib/runtime/metric-definition.ts';
import type { CounterSeries } from '../../../lib/runtime/telemetry.ts';
import {
  type AbandonedCall,
  type CallObserver,
  type CallOutcome,
  type ConcludedCall,
  type DecidedCall,
  guessedMicrosOf,
  type SettledCall,
} from '../../call/call-observer.ts';
import type { Binding, LimitedCall } from '../../call/host-program.ts';
import { BAD_INPUT_REASONS, type Metrics, toStatusClass } from '../../call/metrics.ts';
import type { DecisionOutcome } from '../../call/outcomes.ts';
import type { Waited } from '../../call/waited.ts';
import type { EstimateError } from '../../protocol/meter/meter.ts';
import type { CallHistory } from './call-history.ts';
import type { DecisionLogger } from './decision-log.ts';
import type { SettleOutcome } from './log-line.ts';
import type { UsageTotals } from './usage-totals.ts';

/** The destinations that the recorder writes to, and the state that it reads. */
export type RecorderContext = {
  readonly decisionLogger: DecisionLogger;
  readonly metrics: Metrics;
  readonly totals: UsageTotals;
  readonly history: Pick<CallHistory, 'decided' | 'held' | 'settled' | 'unpriced'>;
  readonly clock: Clock;
  /** Returns a warning for each limit in the chain that has just reached a `warnAt` threshold. */
  warnings(chain: Chain): readonly Warning[];
  /** Called for each such warning, with the call that caused it. Must not throw, and must not read the records. */
  warned(warning: Warning, call: Call): void;
  /** Called for each limited call, and for each model call whose upstream failed. Must not throw. */
  limited(call: LimitedCall): void;
  /** Called for each allowed, denied or abandoned call. Must not throw. */
  decided?: ((result: ConcludedCall) => void) | undefined;
  /** Called for each call that a subscription plan has covered. Must not throw. */
  coveredByPlan?: (() => void) | undefined;
  /** The priorities of this process's agents. */
  priorities(): Priorities;
  /** Returns the chain's tightest limit, which is the one with the least remaining capacity. */
  tightest(chain: Chain): { readonly at: number; readonly status: LimitStatus } | undefined;
};

const NO_USAGE = { inputTokens: 0, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };

const SETTLE_OUTCOME_OF: Readonly<Record<CallOutcome, SettleOutcome>> = {
  complete: 'ok',
  'client-abort': 'aborted',
  shutdown: 'aborted',
  'upstream-broken': 'failed',
  'upstream-failed': 'failed',
};

const UPSTREAM_FAILURES = [
  { reason: 'UPSTREAM_UNREACHABLE', label: 'unreachable' },
  { reason: 'UPSTREAM_TIMEOUT', label: 'timeout' },
  { reason: 'UPSTREAM_BROKEN', label: 'broken' },
] as const satisfies readonly { readonly reason: Reason; readonly label: string }[];

/** A call observer that records every decision and settlement. */
export class CallRecorder implements CallObserver {
  readonly #records: RecorderContext;
  readonly #counters: ModelCounters;
  readonly #hosts = new HostLabels();
  #pending: (() => void)[] = [];

  constructor(records: RecorderContext) {
    this.#records = records;
    this.#counters = new ModelCounters(records.metrics);
  }

  decided(decided: DecidedCall): void {
    const records = this.#records;
    const { charged } = decided;
    const wallMs = records.clock.wallMs();
    // Read the tightest limit now, because the buckets may change before the decision is recorded.
    const tightest = charged && toTightest(records, charged);
    this.#later(() => recordDecision(records, decided, { wallMs, tightest }));
  }

  abandoned(abandoned: AbandonedCall): void {
    const wallMs = this.#records.clock.wallMs();
    this.#later(() => recordAbandoned(this.#records, abandoned, wallMs));
  }

  settled(settled: SettledCall): void {
    const records = this.#records;
    const wallMs = records.clock.wallMs();
    // Read the warnings now, right after the buckets were charged with the call's actual usage.
    const warnings = records.warnings(settled.chain);
    this.#later(() => {
      recordSettlement(records, this.#counters, {
        settled,
        wallMs,
        upstream: this.#hosts.labelOf(settled.call),
      });
      for (const warning of warnings) recordWarning(records, warning, settled.call);
    });
  }

  /** Records all pending events now. */
  flush(): void {
    const pending = this.#pending;
    this.#pending = [];
    for (const record of pending) record();
  }

  #later(record: () => void): void {
    if (this.#pending.length === 0) setImmediate(() => this.flush());
    this.#pending.push(record);
  }
}

/** The time of a decision, and the limit with the least remaining capacity at that time. */
type DecisionMoment = { readonly wallMs: number; readonly tightest: Violation | undefined };

function recordDecision(
  records: RecorderContext,
  decided: DecidedCall,
  { wallMs, tightest }: DecisionMoment,
): void {
  const { call, waited } = decided;
  const denial = decided.denial ?? decided.shadow;
  const outcome = outcomeOf(decided, denial !== undefined);
  const binding = bindingOf(denial, waited, tightest);
  countDecision(records.metrics, decided, { denial, outcome, binding });
  records.totals.decided(call, decided.denial?.class, waited.heldMs);
  if (!(denial && isUpstreamFailure(denial))) records.history.decided(decided, wallMs, binding, tightest);
  records.decided?.(decided);
  if (denial !== undefined) countDenial(records.totals, decided, denial);
  records.decisionLogger.decide({
    id: decided.id,
    wallMs,
    revision: decided.revision,
    outcome,
    call,
    denial,
    tightest: decided.denial === undefined ? tightest : undefined,
    waited,
    outputCap: decided.outputCap,
    modelChange: decided.modelChange,
    budgetNote: decided.budgetNote,
    priorities: outcome === 'allow' ? undefined : records.priorities(),
  });
  const { id, modelChange, budgetNote } = decided;
  if (outcome === 'allow' && modelChange === undefined && budgetNote === undefined) return;
  const { waitMs = 0 } = decided.denial ?? {};
  const { agent, tool } = call;
  records.limited({
    id,
    wallMs,
    agent,
    tool,
    outcome,
    cause: decided.denial && toCauseFacts(call, decided.denial),
    binding,
    waitMs,
    heldMs: waited.heldMs,
    heldFor: waited.heldFor,
    modelChange,
    budgetNote,
    shortBudget: decided.denial && findShortBudget(decided.denial, call),
  });
}

function countDenial(totals: UsageTotals, { id, call, shadow }: DecidedCall, denial: Denial): void {
  if (isUpstreamFailure(denial)) totals.failed(call);
  else totals.denied(call, { reason: denial.reason, id }, shadow !== undefined);
}

function toCauseFacts(call: Call, { reason, violations: [violation], detail, host }: Denial): CauseFacts {
  return { reason, violation, detail, host, subject: call.model, route: deniedRouteOf(call, reason) };
}

/** Reports a model call whose upstream failed. Other calls may go to any host, so their failures are only logged. */
function reportFailure(records: RecorderContext, settled: SettledCall, wallMs: number): void {
  const { id, call, failure: reason, failedAt } = settled;
  if (reason === undefined || failedAt === undefined || call.kind !== 'LLM') return;
  const { agent, tool } = call;
  const cause = { reason, ...failedAt };
  records.limited({
    id,
    wallMs,
    agent,
    tool,
    outcome: 'allow',
    cause,
    binding: undefined,
    waitMs: 0,
    heldMs: 0,
  });
}

function recordAbandoned(records: RecorderContext, abandoned: AbandonedCall, wallMs: number): void {
  const { metrics, decisionLogger } = records;
  const { id, call, revision, waited } = abandoned;
  records.decided?.(abandoned);
  records.history.held(abandoned, wallMs);
  metrics.decisions.at({ policy: 'none', limit: 'none', outcome: 'aborted', class: 'none' }).add(1);
  metrics.holdTime.at({ outcome: 'aborted' }).record(waited.heldMs / 1_000);
  decisionLogger.decide({
    id,
    wallMs,
    revision,
    outcome: 'aborted',
    call,
    denial: undefined,
    tightest: undefined,
    waited,
  });
}

/** The result of a decision, as the metrics and the decision log name it. */
type DecisionResult = {
  /** The denial, whether it was enforced or not. */
  readonly denial: Denial | undefined;
  readonly outcome: DecisionOutcome;
  readonly binding: Binding | undefined;
};

/** The limit or policy that decided a call. Undefined if none applies. */
export function bindingOf(
  denial: Denial | undefined,
  { heldBy, heldFor }: Waited,
  tightest: Violation | undefined,
): Binding | undefined {
  if (denial === undefined && heldFor !== undefined) return { policy: heldFor.policy };
  if (denial === undefined) return heldBy ? { policy: policyOf(heldBy), limit: heldBy.limit } : tightest;
  return denial.violations[0] ?? (denial.policy && { policy: denial.policy });
}

function countReason(metrics: Metrics, reason: Reason, { upstream }: DecidedCall['call']): void {
  if (reason === 'UPSTREAM_KEY_REJECTED')
    metrics.upstreamFailures.at({ upstream, reason: 'key_rejected' }).add(1);
  const badInput = BAD_INPUT_REASONS.find((each) => each === reason);
  if (badInput !== undefined) metrics.badInput.at({ reason: badInput }).add(1);
  if (isCapacityReason(reason)) metrics.capacityDenials.at({ reason }).add(1);
}

function countDecision(
  metrics: Metrics,
  decided: DecidedCall,
  { denial, outcome, binding }: DecisionResult,
): void {
  metrics.decisions
    .at({
      policy: binding === undefined ? 'none' : policyLabel(binding.policy),
      limit: binding?.limit ?? 'none',
      outcome,
      class: denial?.class ?? 'none',
    })
    .add(1);
  if (decided.denial !== undefined) countReason(metrics, decided.denial.reason, decided.call);
  const isAllowed = decided.denial === undefined;
  if (isAllowed && !decided.call.isFromModel)
    metrics.addedLatency.at({ kind: decided.call.kind }).record(decided.decidingMs / 1_000);
  if (isAllowed && decided.modelChange !== undefined) countModelChange(metrics, decided.modelChange);
  const { heldMs } = decided.waited;
  if (heldMs > 0) {
    metrics.holdTime.at({ outcome: isAllowed ? 'admitted' : 'refused' }).record(heldMs / 1_000);
  }
}

function countModelChange(metrics: Metrics, { policy, limit, from, to, isShadow }: ModelChange): void {
  metrics.modelChanges.at({ policy, limit, from, to, mode: isShadow ? 'Shadow' : 'Enforce' }).add(1);
}

function recordWarning(records: RecorderContext, warning: Warning, call: Call): void {
  const { rule } = warning.status;
  const policy = policyLabel(policyOf(rule));
  records.metrics.warnings.at({ policy, limit: rule.limit, band: String(warning.band) }).add(1);
  records.warned(warning, call);
}

/** Returns the outcome of a decision. `hasDenial` is true if there is a denial, whether enforced or not. */
export function outcomeOf(decided: DecidedCall, hasDenial: boolean): DecisionOutcome {
  if (decided.denial !== undefined) return 'deny';
  if (hasDenial) return 'shadow';
  return decided.waited.heldMs > 0 ? 'hold' : 'allow';
}

/** Returns the allowed call's tightest limit, which is the one with the least remaining capacity now. */
export function toTightest(
  records: Pick<RecorderContext, 'tightest'>,
  charged: NonNullable<DecidedCall['charged']>,
): Violation | undefined {
  const tightest = records.tightest(charged.chain);
  if (tightest === undefined) return undefined;
  const { at, status: limitStatus } = tightest;
  return toViolation(
    limitStatus.rule,
    limitStatus.remaining,
    charged.cost[charged.chain.chargeAt[at] ?? 0] ?? 0,
  );
}

function recordSettlement(
  records: RecorderContext,
  counters: ModelCounters,
  {
    settled,
    wallMs,
    upstream,
  }: { readonly settled: SettledCall; readonly wallMs: number; readonly upstream: string },
): void {
  const { metrics, decisionLogger } = records;
  const { call } = settled;
  const outcome = SETTLE_OUTCOME_OF[settled.outcome];
  if (!call.isFromModel && !settled.isAddition)
    metrics.calls.at({ upstream, kind: call.kind, outcome, status: toStatusClass(settled.status) }).add(1);
  const failure = UPSTREAM_FAILURES.find(({ reason }) => reason === settled.failure);
  if (failure !== undefined) metrics.upstreamFailures.at({ upstream, reason: failure.label }).add(1);
  if (settled.estimateError !== undefined) recordEstimate(metrics, settled.estimateError);
  if (settled.failure === 'BUDGET_OVERRUN') metrics.budgetOverruns.at({ agent: call.agent, upstream }).add(1);
  if (settled.isCut) metrics.cutAnswers.at({ agent: call.agent, upstream: call.upstream }).add(1);
  if (settled.byModel === undefined) recordUsage(records, counters, settled, wallMs);
  for (const { requested: model = call.model, usage, spendMicros } of settled.byModel ?? [])
    recordUsage(records, counters, { ...settled, call: { ...call, model }, usage, spendMicros }, wallMs);
  if (settled.isCostUnknown) {
    records.totals.unpriced(call);
    records.history.unpriced(call, wallMs);
  }
  if (!settled.isDeferred) logSettlement(decisionLogger, settled, wallMs);
  if (call.isSubscription) records.coveredByPlan?.();
  reportFailure(records, settled, wallMs);
}

function logSettlement(decisionLogger: DecisionLogger, settled: SettledCall, wallMs: number): void {
  decisionLogger.settle(
    {
      id: settled.id,
      wallMs,
      outcome: SETTLE_OUTCOME_OF[settled.outcome],
      status: settled.status,
      reason: settled.failure,
      host: settled.failedAt?.host,
      usage: settled.usage ?? NO_USAGE,
      costMicros: settled.spendMicros ?? 0,
      estimated: settled.estimated,
      isPriceGuessed: guessedMicrosOf(settled) > 0,
      isCostUnknown: settled.isCostUnknown,
      isFree: settled.spendMicros === 0 && !settled.isCostUnknown,
      isSubscription: settled.call.isSubscription,
      cut: settled.isCut,
      durationMs: settled.durationMs,
      origin: settled.status === 0 || settled.outcome === 'upstream-failed' ? 'flyball' : 'upstream',
    },
    settled.isAddition,
  );
}

/** Adds tokens and dollars to the sums of the call's model. */
function recordUsage(
  { totals, history }: RecorderContext,
  counters: ModelCounters,
  settled: SettledCall,
  wallMs: number,
): void {
  const { call, usage, spendMicros } = settled;
  const guessedMicros = guessedMicrosOf(settled);
  if (usage !== undefined) counters.add(call, usage, spendMicros, guessedMicros);
  totals.settled(call, usage, spendMicros, settled.estimated);
  if (guessedMicros > 0) totals.guessed(call, guessedMicros);
  history.settled(settled, wallMs);
}

function recordEstimate(metrics: Metrics, { text, input, output }: EstimateError): void {
  metrics.estimateError.at({ direction: 'input', text }).record(input);
  if (output !== undefined) metrics.estimateError.at({ direction: 'output', text }).record(output);
}

const MAX_HOSTS = 100;
const HOST = /[.:]/;

/**
 * Bounds the number of hosts in the metric label `upstream`. Otherwise an agent that browses the web would use up a
 * metric's series limit, leaving no series for model providers.
 */
class HostLabels {
  readonly #named = new Set<string>();

  /** Returns the call's upstream. Once MAX_HOSTS hosts have been seen, returns OTHER for any new host. */
  labelOf({ kind, upstream }: Call): string {
    if (kind === 'LLM' || !HOST.test(upstream)) return upstream;
    if (this.#named.size < MAX_HOSTS) this.#named.add(upstream);
    return this.#named.has(upstream) ? upstream : OTHER;
  }
}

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
class ModelCounters {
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
