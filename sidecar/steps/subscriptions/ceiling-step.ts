// The step that reads the windows of a subscription plan from each model response, and enforces plan ceilings.

import { toCeilingNote } from '../../../core/budget-notes/note-words.ts';
import { type Call, UNREADABLE_MODEL } from '../../../core/call/call.ts';
import { longestWaitMs } from '../../../core/chain/hold-policy.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { type CeilingRule, DEFAULT_HOLDS } from '../../../core/policy/plan.ts';
import {
  ceilingDenialOf,
  findEndingWindow,
  lowestCeiling,
  windowsOfModels,
} from '../../../core/subscriptions/plan-ceiling.ts';
import type { PlanWindow, ReadWindow } from '../../../core/subscriptions/plan-window.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { ActiveRules } from '../../call/active-rules.ts';
import {
  type AdmissionStep,
  type CallEnd,
  type CeilingNote,
  type Objection,
  type OpenAdmission,
  onCallEnd,
  type PendingCall,
  type StepRun,
} from '../../call/admission-step.ts';
import { type PlanReading, readPlanHeaders } from '../../protocol/subscriptions/readings.ts';
import type { Fields } from '../../transport/http1/fields.ts';
import type { PlanCaller, PlanWatch } from './plan-watch.ts';

type CeilingParts = {
  readonly plans: PlanWatch;
  readonly active: ActiveRules;
  readonly clock: Pick<Clock, 'wallMs' | 'timeZone'>;
};

/** Holds or denies model calls while a window of their account is at a ceiling. */
export function planCeilings(parts: CeilingParts): AdmissionStep {
  const { plans, active, clock } = parts;
  return {
    begin: (admission) => {
      const call = admission.calls[0]?.request.call;
      return call !== undefined && usesPlan(call) ? new PlanCall(parts, admission) : undefined;
    },
    // A preview offers no probe, so Codex's warm-up is skipped and leaves the probe to the real call.
    preview: (request, later) => {
      const rule = usesPlan(request.call) ? lowestCeiling(active.policies.ceilings, 'Enforce') : undefined;
      const denial =
        rule && ceilingDenialOf(plans.windowsOf([request]), rule, clock.wallMs(), clock.timeZone());
      return denial === undefined ? later : { kind: 'deny', chain: later.chain, denial };
    },
  };
}

function usesPlan({ kind, model }: Call): boolean {
  return kind === 'LLM' || model === UNREADABLE_MODEL;
}

/** What the upstream's response has said so far. It must not refer to the request: see `onCallEnd`. */
type ResponseState = { isAccepted: boolean; reading?: PlanReading | undefined };

class PlanCall implements StepRun {
  readonly #parts: CeilingParts;
  readonly #admission: OpenAdmission;
  #sent: (PlanCaller & { readonly sentMs: number; readonly state: ResponseState }) | undefined;
  #shadow: Denial | undefined;
  /** The windows whose ceiling this call passes as a probe. */
  #probed: readonly ReadWindow[] = [];

  constructor(parts: CeilingParts, admission: OpenAdmission) {
    this.#parts = parts;
    this.#admission = admission;
  }

  judge(): Objection | undefined {
    const { plans, active, clock } = this.#parts;
    const { ceilings } = active.policies;
    const [call] = this.#admission.calls;
    const { model } = this.#admission.content;
    // A ceiling may have been removed since the last pass.
    this.#shadow = undefined;
    this.#probed = [];
    if (model !== undefined) model.ceilingNote = undefined;
    if (call === undefined || ceilings.length === 0) return undefined;
    const wallMs = clock.wallMs();
    const known = plans.windowsOf(this.#admission.calls.map(({ request }) => request));
    const enforced = lowestCeiling(ceilings, 'Enforce');
    if (enforced !== undefined) this.#probed = this.#windowsToProbe(call, known, enforced);
    const windows = known.filter((window) => !this.#probed.includes(window));
    const denial = enforced && ceilingDenialOf(windows, enforced, wallMs, clock.timeZone());
    if (enforced !== undefined && denial !== undefined) return this.#holdOrDeny(call, enforced, denial);
    const shadow = lowestCeiling(ceilings, 'Shadow');
    this.#shadow = shadow && ceilingDenialOf(windows, shadow, wallMs, clock.timeZone());
    if (model !== undefined) model.ceilingNote = noteOf(windows, enforced) ?? noteOf(windows, shadow);
    return undefined;
  }

  decided(denial: Denial | undefined): void {
    const { plans, active, clock } = this.#parts;
    const [pending] = this.#admission.calls;
    if (pending === undefined || denial !== undefined) return;
    pending.shadow ??= this.#shadow;
    const { call, sender } = pending.request;
    // Without a sender, the client makes the call itself, and Flyball never sees a response.
    const state = { isAccepted: sender === undefined };
    this.#sent = { call, sender, sentMs: clock.wallMs(), state };
    if (active.policies.ceilings.length > 0 && call.kind === 'LLM')
      onCallEnd(pending, toEndListener(state, plans.expectReading(pending.request)));
    if (this.#probed.length > 0)
      onCallEnd(pending, toEndListener(state, plans.startProbe(pending.request, this.#probed)));
    if (call.isSubscription)
      pending.isCoveredByPlan = toCoverageCheck(state, call.model, plans.watchSockets(pending.request));
  }

  onResponse(status: number, fields: Fields): Fields {
    const sent = this.#sent;
    if (sent === undefined) return fields;
    sent.state.isAccepted = status < 300;
    sent.state.reading = readPlanHeaders(fields, sent.call.model);
    this.#parts.plans.record(sent, sent.state.reading, sent.sentMs);
    return fields;
  }

  /** A batch or an unreadable request is never a probe, because it may contain any number of calls. */
  #windowsToProbe(
    { request }: PendingCall,
    windows: readonly ReadWindow[],
    { percent }: CeilingRule,
  ): ReadWindow[] {
    if (request.call.model === UNREADABLE_MODEL || this.#admission.content.batch !== undefined) return [];
    const full = windows.filter(({ usedPercent }) => usedPercent >= percent);
    return full.every((window) => this.#parts.plans.needsProbe(request, window)) ? full : [];
  }

  #holdOrDeny(call: PendingCall, { policy }: CeilingRule, denial: Denial): Objection {
    this.#parts.plans.reachedCeiling(call.request);
    const hold = this.#admission.deadline.remaining(call.request.hold);
    const longestMs = Math.min(hold.maxHoldMs, longestWaitMs(DEFAULT_HOLDS, hold, hold.prefersHold === true));
    if (denial.waitMs > longestMs) return { kind: 'deny', call, denial };
    call.waited = { ...call.waited, heldFor: { policy, detail: denial.detail, isPlanCeiling: true } };
    return { kind: 'wait', call, waitsFor: 'rule', forMs: denial.waitMs };
  }
}

function noteOf(windows: readonly PlanWindow[], rule: CeilingRule | undefined): CeilingNote | undefined {
  const window = rule && findEndingWindow(windows, rule);
  return rule && window && { rule, text: toCeilingNote(window, rule) };
}

/** Errors and calls that generate nothing, such as embeddings and Codex's warm-up, are not expected to have a reading. */
function toEndListener(state: ResponseState, checkReading: () => void): (end: CallEnd) => void {
  return (end) => {
    if (end !== 'abandoned' && state.isAccepted && end.usage?.outputTokens !== 0) checkReading();
  };
}

/**
 * Neither a sign-in nor a plan's endpoint proves anything: providers bill calls beyond a full window, and all calls of
 * a plan without windows. So the call's reading must show room in each window that counts it.
 */
function toCoverageCheck(
  state: ResponseState,
  model: string,
  socketReading: () => PlanReading | undefined,
): () => boolean {
  return () => {
    const reading = state.reading ?? socketReading();
    if (reading === undefined || reading.isExtraUsage) return false;
    const windows = windowsOfModels(reading.windows, [model]);
    return windows.length > 0 && windows.every(({ usedPercent }) => usedPercent < 100);
  };
}
