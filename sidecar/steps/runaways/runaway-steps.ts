// The steps that slow runaways down before any limit is checked. Each checks a request once, and may hold it
// temporarily.

import { crc32 } from 'node:zlib';
import type { Call } from '../../../core/call/call.ts';
import { hashString, mix } from '../../../core/common/hash-string.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { HashedCall, Lineage } from '../../../core/runaways/runaway-rules.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import {
  type AdmissionStep,
  type CallEnd,
  type EditableModelCall,
  type Objection,
  type OpenAdmission,
  onCallEnd,
  type PendingCall,
  type StepRun,
} from '../../call/admission-step.ts';
import type { HoldCause } from '../../call/waited.ts';
import type { Fields } from '../../transport/http1/fields.ts';
import type { RunawayWatch } from './runaway-watch.ts';

/** Applies the runaway rules to a model call: it may get a note, a hold or a denial. */
export function conversations(watch: RunawayWatch, clock: Clock): AdmissionStep {
  return {
    begin: (admission) => {
      const [pending] = admission.calls;
      const { model } = admission.content;
      if (watch.plan === undefined || model === undefined || pending?.request.call.kind !== 'LLM')
        return undefined;
      return new JudgedConversation(watch, admission, clock, toHashed(pending, model.turn));
    },
  };
}

/** Holds or denies a retry of a denied call, if it arrives before the retry delay has elapsed. */
export function earlyRetries(watch: RunawayWatch, clock: Clock): AdmissionStep {
  return {
    begin: (admission) => watch.plan && admission.content.sent && new JudgedRetry(watch, admission, clock),
  };
}

/** A hold that ends when its duration elapses, or when no policy throttles runaways any more. */
class TimedHold {
  readonly #watch: RunawayWatch;
  readonly #clock: Clock;
  #untilMs = 0;

  constructor(watch: RunawayWatch, clock: Clock) {
    this.#watch = watch;
    this.#clock = clock;
  }

  start(call: PendingCall, forMs: number, heldFor: HoldCause): void {
    if (forMs <= 0) return;
    this.#untilMs = this.#clock.nowMs() + forMs;
    call.waited = { ...call.waited, heldFor: { ...heldFor, isRunaway: true } };
  }

  /** Returns the remaining wait, or undefined once the hold is over. */
  verdictOn(call: PendingCall): Objection | undefined {
    const forMs = this.#untilMs - this.#clock.nowMs();
    if (forMs <= 0 || !this.#watch.isEnforced) {
      this.#untilMs = 0;
      return undefined;
    }
    this.#watch.held.add(this);
    return { kind: 'wait', call, waitsFor: 'rule', forMs };
  }

  pause(): void {
    this.#watch.held.delete(this);
  }
}

class JudgedConversation implements StepRun {
  readonly #watch: RunawayWatch;
  readonly #admission: OpenAdmission;
  readonly #hold: TimedHold;
  readonly #seen: HashedCall;
  #isJudged = false;
  /** The note for the model. */
  #note: string | undefined;
  /** The text for the response header `flyball-runaway`. */
  #headerText: string | undefined;

  constructor(watch: RunawayWatch, admission: OpenAdmission, clock: Clock, seen: HashedCall) {
    this.#watch = watch;
    this.#admission = admission;
    this.#hold = new TimedHold(watch, clock);
    this.#seen = seen;
  }

  judge(): Objection | undefined {
    const { calls, content } = this.#admission;
    const [call] = calls;
    if (call === undefined) return undefined;
    const denial = this.#watch.stopOf(call.request.call, this.#seen) ?? this.#judgeOnce(call);
    if (denial !== undefined) return { kind: 'deny', call, denial };
    const wait = this.#hold.verdictOn(call);
    if (wait !== undefined) return wait;
    if (this.#note !== undefined && !this.#watch.isEnforced) {
      this.#note = undefined;
      this.#headerText = undefined;
    }
    if (content.model !== undefined) content.model.runawayNote = this.#note;
    return undefined;
  }

  cancel(): void {
    this.#hold.pause();
  }

  decided(): void {
    const [call] = this.#admission.calls;
    if (call !== undefined) onCallEnd(call, toSpendCounter(this.#watch, this.#seen));
  }

  onResponse(status: number, fields: Fields): Fields {
    this.#watch.recordResponse(this.#seen, status, fields);
    return this.#headerText === undefined ? fields : [...fields, 'flyball-runaway', this.#headerText];
  }

  #judgeOnce(call: PendingCall): Denial | undefined {
    if (this.#isJudged) return undefined;
    this.#isJudged = true;
    const { content, deadline } = this.#admission;
    const treatment = this.#watch.judge(call.request.call, this.#seen, content.model?.turn?.tool);
    if (treatment === undefined || treatment.kind === 'deny') return treatment?.denial;
    this.#note = treatment.note;
    this.#headerText = treatment.note;
    if (treatment.kind === 'note') return undefined;
    this.#headerText ??= treatment.cause.detail;
    // Subtract the time already spent in earlier holds. Otherwise a client that times out and retries would never get
    // through.
    this.#hold.start(
      call,
      deadline.remainingForRule(call.request.hold) - treatment.waitedMs,
      treatment.cause,
    );
    return undefined;
  }
}

/**
 * Returns the listener that counts a call's spend. It is a separate function, so that the closure does not retain the
 * request.
 */
function toSpendCounter(watch: RunawayWatch, seen: HashedCall): (end: CallEnd) => void {
  return (end) => {
    if (end !== 'abandoned') watch.spent(seen, end.spendMicros ?? 0);
  };
}

class JudgedRetry implements StepRun {
  readonly #watch: RunawayWatch;
  readonly #admission: OpenAdmission;
  readonly #hold: TimedHold;
  readonly #clock: Clock;
  #state: 'new' | 'held' | 'passed' = 'new';
  /** Computed only if some caller has been given a retry delay, or if this call is denied. */
  #hash: number | undefined;

  constructor(watch: RunawayWatch, admission: OpenAdmission, clock: Clock) {
    this.#watch = watch;
    this.#admission = admission;
    this.#hold = new TimedHold(watch, clock);
    this.#clock = clock;
  }

  judge(): Objection | undefined {
    const [call] = this.#admission.calls;
    if (call === undefined || this.#state === 'passed') return undefined;
    if (this.#state === 'new') {
      const longestMs = this.#admission.deadline.remainingForRule(call.request.hold);
      const treatment = this.#watch.judgeRepeat(call.request.call, () => this.#hashOf(call), longestMs);
      this.#state = treatment === undefined ? 'passed' : 'held';
      if (treatment === undefined) return undefined;
      if ('denial' in treatment) return { kind: 'deny', call, denial: treatment.denial };
      this.#hold.start(call, treatment.forMs, treatment.cause);
    }
    const wait = this.#hold.verdictOn(call);
    if (wait !== undefined) return wait;
    this.#state = 'passed';
    this.#watch.ladder.released(this.#hashOf(call));
    return undefined;
  }

  cancel(): void {
    this.#hold.pause();
  }

  decided(denial: Denial | undefined): void {
    const { calls, content } = this.#admission;
    const [call] = calls;
    if (call === undefined || content.sent === undefined || denial?.class !== 'THROTTLED') return;
    if (denial.reason !== 'LOOPING' && denial.reason !== 'APPROVAL_PENDING')
      this.#watch.ladder.denied(this.#hashOf(call), denial.waitMs, this.#clock.nowMs());
  }

  #hashOf({ request: { call, toRepeatable } }: PendingCall): number {
    const { target, body = JSON.stringify(call.args ?? null) } = this.#admission.content.sent ?? {};
    this.#hash ??= crc32(body, crc32(`${call.method} ${target}`, toRepeatable().digest)) | 0;
    return this.#hash;
  }
}

/** A model call as the runaway rules see it. Client-supplied ids group calls only within one agent and user. */
function toHashed({ request: { call } }: PendingCall, turn: EditableModelCall['turn']): HashedCall {
  const lineage = lineageOf(call);
  const caller = lineage?.agent ?? hashOfSession(call);
  return {
    conversation: mix(caller, turn?.opening ?? 0),
    target: hashString(`${call.upstream}\n${call.model}`),
    // Copy these fields, because the parsed turn references the body.
    turn: turn && { length: turn.length, news: turn.news, move: turn.move },
    lineage,
  };
}

function lineageOf(call: Call): Lineage | undefined {
  if (call.subagent === undefined) return undefined;
  const family = hashOfSession(call);
  const { id, parent } = call.subagent;
  return { family, agent: mix(family, hashString(id)), parent: mix(family, hashString(parent)) };
}

function hashOfSession({ tenant, agent, user, session }: Call): number {
  return hashString(`${tenant}\n${agent}\n${user}\n${session}`) | 0;
}
