// Watches the calls of a sidecar for runaways, and applies the action that its policies set.

import type { Call } from '../../../core/call/call.ts';
import { type Denial, policyLabel } from '../../../core/denial/denial.ts';
import { classOfWait } from '../../../core/denial/retry-after.ts';
import type { RunawayReport } from '../../../core/notices/runaway-notices.ts';
import type { AnomalyPlan } from '../../../core/runaways/anomaly-plan.ts';
import { CacheMisses, type ReportedCall } from '../../../core/runaways/cache-misses.ts';
import { Ladder } from '../../../core/runaways/ladder.ts';
import { toRunawayId } from '../../../core/runaways/quarantine.ts';
import { type HashedCall, RunawayRules, type RunawayVerdict } from '../../../core/runaways/runaway-rules.ts';
import { toCacheSentences, toFinding, toNote, toSentences } from '../../../core/runaways/runaway-words.ts';
import { denyStopped } from '../../../core/stops/stop.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { ActiveRules } from '../../call/active-rules.ts';
import type { OnEvent } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import type { HoldCause } from '../../call/waited.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';
import type { Fields } from '../../transport/http1/fields.ts';
import { retryAfterMs } from '../adaptive/target-response.ts';
import type { StopSources } from '../stops/stop-sources.ts';

export type WatchParts = {
  readonly clock: Clock;
  readonly metrics: Pick<Metrics, 'runawayCalls' | 'cacheLoss'>;
  readonly active: ActiveRules;
  readonly stops: Pick<StopSources, 'mayQuarantine' | 'quarantine' | 'toResume'>;
  readonly onEvent: OnEvent;
  /**
   * Receives runaway reports to send as notices. Quarantined runaways are omitted, because their stop already triggers
   * a notice.
   */
  readonly reported: ((report: RunawayReport) => void) | undefined;
};

/**
 * What to do with a call that matched a rule. `note` is for the model. `waitedMs` is the part of a hold that has
 * already elapsed.
 */
export type RuleAction =
  | { readonly kind: 'note'; readonly note: string }
  | {
      readonly kind: 'hold';
      readonly note: string | undefined;
      readonly cause: HoldCause;
      readonly waitedMs: number;
    }
  | { readonly kind: 'deny'; readonly denial: Denial };

export class RunawayWatch {
  /** One entry for each held call. */
  readonly held = new Set<object>();
  readonly ladder = new Ladder();
  /** Receives the cost of repeated cache misses, for the usage records. */
  onCacheLoss: ((call: Call, micros: number) => void) | undefined;
  readonly #parts: WatchParts;
  readonly #rules = new RunawayRules();
  readonly #cacheMisses = new CacheMisses();

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** The runaway detection plan; undefined while no policy enables it. */
  get plan(): AnomalyPlan | undefined {
    return this.#parts.active.policies.anomaly;
  }

  /** True if runaways are held and denied, not only reported. */
  get isEnforced(): boolean {
    return this.plan !== undefined && this.plan.action !== 'Alert';
  }

  /** Returns the denial for this call if it matches a quarantine. */
  stopOf(call: Call, seen: HashedCall): Denial | undefined {
    const { active } = this.#parts;
    if (active.stops.length === 0 || !this.isEnforced) return undefined;
    return active.stopDenialOf(call, this.#rules.subjectsOf(seen).map(toRunawayId));
  }

  /**
   * Counts a call and returns the action to take. Returns undefined if the call proceeds unchanged. For `tool`, see
   * `toNote`.
   */
  judge(call: Call, seen: HashedCall, tool: string | undefined): RuleAction | undefined {
    const { plan } = this;
    const { clock, stops } = this.#parts;
    if (plan === undefined) return undefined;
    const mayStop = plan.action === 'Quarantine' && stops.mayQuarantine;
    const verdict = this.#rules.judge(seen, clock.nowMs(), mayStop);
    if (verdict === undefined) return undefined;
    const detail = this.#report(call, verdict, plan);
    if (plan.action === 'Alert') return undefined;
    const { policy } = plan;
    if (verdict.act === 'stop') {
      const runaway = toRunawayId(verdict.subject);
      const stop = stops.quarantine({ runaway, policy: policy.name, reason: toFinding(verdict, call.agent) });
      return { kind: 'deny', denial: denyStopped(stop, 'STOPPED') };
    }
    if (verdict.rule === 'hammering')
      return { kind: 'deny', denial: denyFor('PROVIDER_REFUSES', verdict.forMs, { policy, detail }) };
    if (verdict.rule === 'explosion')
      return { kind: 'hold', note: undefined, cause: { policy, detail }, waitedMs: 0 };
    const note = toNote(verdict, tool && toPlainName(tool));
    return verdict.act === 'note'
      ? { kind: 'note', note }
      : { kind: 'hold', note, cause: { policy, detail }, waitedMs: verdict.waitedMs };
  }

  /**
   * Counts a call of any kind toward escalation, and returns the action to take. Returns undefined if the call may
   * proceed immediately.
   */
  judgeRepeat(
    call: Call,
    toHash: () => number,
    longestMs: number,
  ): { readonly denial: Denial } | { readonly forMs: number; readonly cause: HoldCause } | undefined {
    const { plan, ladder } = this;
    const nowMs = this.#parts.clock.nowMs();
    if (plan === undefined || ladder.isIdle(nowMs)) return undefined;
    const verdict = ladder.judge(toHash(), nowMs, longestMs, this.isEnforced);
    if (verdict === undefined) return undefined;
    const { act, forMs } = verdict;
    const cause = { policy: plan.policy, detail: this.#report(call, verdict, plan) };
    if (!this.isEnforced) return undefined;
    return act === 'hold' ? { forMs, cause } : { denial: denyFor('LOOPING', forMs, cause) };
  }

  /** Shows a report to the user, and sends it as a notice. */
  notify(report: RunawayReport): void {
    this.#parts.onEvent({ kind: 'runaway', sentences: report.sentences });
    this.#parts.reported?.(report);
  }

  /**
   * Counts a finished model call to detect cache misses. Their cost is always recorded. It is also reported if a policy
   * enables runaway detection, whatever its action.
   */
  countCacheUsage(call: Call, ended: ReportedCall): void {
    const loss = this.#cacheMisses.count(ended);
    if (loss === undefined) return;
    const { agent, upstream } = call;
    this.#parts.metrics.cacheLoss.at({ agent, upstream }).add(loss.micros);
    this.onCacheLoss?.(call, loss.micros);
    if (this.plan === undefined || !loss.isNews) return;
    const sentences = toCacheSentences(loss, agent, toPlainName(call.model));
    this.notify({ rule: 'cache_misses', agent, sentences });
  }

  /** Records the provider's response head for a call. */
  recordResponse(seen: HashedCall, status: number, fields: Fields): void {
    const { clock } = this.#parts;
    const waitMs = status < 400 ? 0 : retryAfterMs(fields, clock.wallMs());
    this.#rules.recordResponse(seen, status, waitMs > 0 ? waitMs : undefined, clock.nowMs());
  }

  /** Records the spend of a finished call. See `RunawayRules.spent`. */
  spent(seen: HashedCall, micros: number): void {
    this.#rules.spent(seen, micros);
  }

  /**
   * Counts and reports a runaway verdict. Returns the human-readable message, or '' if the action is a note to the
   * model.
   */
  #report({ agent }: Call, verdict: RunawayVerdict, { action, policy }: AnomalyPlan): string {
    const { metrics, clock, stops, onEvent, reported } = this.#parts;
    const { rule, act } = verdict;
    metrics.runawayCalls.at({ policy: policyLabel(policy), action, rule, act }).add(1);
    if (act === 'note') return '';
    const resume = stops.toResume(toRunawayId(verdict.subject));
    const isEnforced = action !== 'Alert';
    const sentences = toSentences(verdict, { agent, resume, wallMs: clock.wallMs(), isEnforced });
    if (!verdict.isFirst) return sentences;
    const named = rule === 'hammering' ? `${agent}: ${sentences}` : sentences;
    onEvent({ kind: 'runaway', sentences: named });
    if (act !== 'stop') reported?.({ rule, agent, sentences: named });
    return sentences;
  }
}

function denyFor(reason: Denial['reason'], waitMs: number, cause: HoldCause): Denial {
  return { class: classOfWait(waitMs), reason, waitMs, violations: [], ...cause };
}
