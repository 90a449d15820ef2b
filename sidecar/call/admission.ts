// The driver that runs the calls of one request through the admission steps. Either all of them are allowed, or none.
//
// Invariant: calls are allowed only by a pass in which no step objected or waited. After any wait or rule change, a new
// pass starts at the first step. A call is therefore checked against the rules that are active when it is sent, and no
// step needs to know what another step is waiting for.

import type { Preview } from '../../core/decide/decision.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Timer } from '../../lib/runtime/clock.ts';
import type { Fields } from '../transport/http1/fields.ts';
import type {
  AdmissionStep,
  AdmittedContent,
  DenyObjection,
  Objection,
  OpenAdmission,
  PendingCall,
  Retained,
  StepRun,
} from './admission-step.ts';
import { AllowedCall } from './allowed-call.ts';
import type { CallContext } from './call-context.ts';
import type { CallRequest, UnqueuedRequest } from './call-request.ts';
import { Deadline, type WaitKind } from './deadline.ts';
import { stopping } from './denials.ts';
import { DeniedCallers, toReturningCaller } from './denied-callers.ts';
import { deny, type RecordedDenial } from './deny.ts';
import type { Governor } from './governor.ts';
import { addWaits, NO_WAIT, type Waited } from './waited.ts';

export type AdmissionContext = CallContext & { readonly admissions: Admissions };

export type CallsResult =
  /**
   * `allowed` lists the calls in submission order, and each must be settled. `decisionId` is the id of the first call's
   * decision, and identifies the request.
   */
  | { readonly kind: 'allowed'; readonly allowed: readonly AllowedCall[]; readonly decisionId: string }
  | { readonly kind: 'denied'; readonly recorded: RecordedDenial };

/**
 * The calls that a front end parsed from a request. Exactly one of the two callbacks is called, unless the request is
 * abandoned.
 */
export type SubmittedCalls = AdmittedContent & {
  readonly requests: readonly CallRequest[];
  decided(result: CallsResult): void;
  /** Called when the request must be parsed and submitted again. Omit it if parsing does not depend on the rules. */
  readonly readAgain?: (() => void) | undefined;
};

/** A request's current wait. There is at most one at a time. */
type Wait = Extract<Objection, { kind: 'wait' }> & {
  readonly run: StepRun;
  readonly timer: Timer | undefined;
  sinceMs: number;
};

/** The resources that calls retain during each kind of wait. */
const RETAINED_DURING: Readonly<Record<WaitKind, Retained | 'everything'>> = {
  disk: 'everything',
  lookup: 'everything',
  limit: 'reservations',
  person: 'nothing',
  rule: 'nothing',
};

const NO_CALLS: readonly PendingCall[] = [];

/** Admits the requests of one front end. Connection ids are unique only within a front end. */
export class Admissions {
  readonly steps: readonly AdmissionStep[];
  readonly deniedCallers = new DeniedCallers();
  /** The waiting requests, oldest first. */
  readonly held = new Set<Admission>();
  isDraining = false;
  readonly #governor: Governor;

  constructor(governor: Governor, steps: readonly AdmissionStep[]) {
    this.#governor = governor;
    this.steps = steps;
    if (steps.some(({ judgesTools }) => judgesTools)) governor.active.hasToolStep = true;
    governor.active.onChange(() => {
      const held = [...this.held];
      // First remove every request that must be parsed again from its queue, so that the requests rejoin their queues
      // in the original order.
      for (const admission of held.toReversed()) admission.withdrawIfOutdated();
      for (const admission of held) admission.wake();
    });
  }

  /** A dry run of all steps. It does not charge, hold or send any request. */
  preview(request: UnqueuedRequest): Preview {
    const byLimits = this.#governor.check(request);
    return this.steps.reduceRight((later, step) => step.preview?.(request, later) ?? later, byLimits);
  }

  /** Denies all waiting requests for a graceful shutdown. Later requests are never held. */
  drain(): void {
    this.isDraining = true;
    for (const admission of [...this.held].toReversed())
      if (!admission.isSaving) admission.deny(toShutdownDenial);
  }
}

/** The admission of one request. It may submit calls several times in sequence; all submissions share one deadline. */
export class Admission implements OpenAdmission {
  calls = NO_CALLS;
  readonly deadline: Deadline;
  readonly #context: AdmissionContext;
  /** Indexed by step position. */
  readonly #runs: (StepRun | undefined)[] = [];
  #submission: SubmittedCalls | undefined;
  #wait: Wait | undefined;
  #passState: 'idle' | 'passing' | 'due' = 'idle';
  /** The fingerprint of the rules that were active when the front end began to parse the request. */
  #readingFingerprint: string;
  /** The time already waited. It is carried over when a request is parsed and submitted again. */
  #carried = NO_WAIT;
  #startedMs = 0;
  #isAbandoned = false;

  constructor(context: AdmissionContext) {
    this.#context = context;
    this.deadline = new Deadline(context.admissions);
    this.#readingFingerprint = context.governor.active.readingFingerprint;
  }

  get isHeld(): boolean {
    return this.#wait !== undefined;
  }

  /** True while the calls have been charged, and only wait for the disk. */
  get isSaving(): boolean {
    return this.#wait?.waitsFor === 'disk';
  }

  get content(): AdmittedContent {
    return this.#submission ?? {};
  }

  submit(submission: SubmittedCalls): void {
    this.#submission = submission;
    // biome-ignore lint/plugin: this measures how long the code runs.
    this.#startedMs = performance.now() - this.#carried.heldMs;
    this.calls = submission.requests.map((request, at) =>
      toPending(this.#context, request, at === 0 ? this.#carried : NO_WAIT),
    );
    this.#carried = NO_WAIT;
    this.wake();
  }

  wake(): void {
    const isPassing = this.#passState !== 'idle';
    this.#passState = 'due';
    if (isPassing) return;
    let ended: (() => void) | undefined;
    while (this.#passState === 'due' && this.#submission !== undefined) ended = this.#pass(this.#submission);
    this.#passState = 'idle';
    ended?.();
  }

  /** Passes the upstream's status and headers to the steps. Returns the headers to send to the client. */
  onResponse(status: number, given: Fields): Fields {
    let fields = given;
    for (const run of this.#runs) fields = run?.onResponse?.(status, fields) ?? fields;
    return fields;
  }

  /** Denies the request if it is waiting. */
  deny(toDenial: (request: CallRequest) => Denial): void {
    const call = this.#wait?.call;
    if (call !== undefined && this.#submission !== undefined)
      this.#deny(this.#submission, call, toDenial(call.request))();
  }

  /** Call when the caller disconnects. Undecided calls release their resources and get no decision. */
  abandon(): void {
    this.#isAbandoned = true;
    this.wake();
  }

  /**
   * Cancels the wait of a request that was parsed under outdated rules. The next `wake` makes the front end parse it
   * again.
   */
  withdrawIfOutdated(): void {
    if (this.#isOutdated()) this.#endWait();
  }

  #isOutdated(): boolean {
    const { readingFingerprint } = this.#context.governor.active;
    return this.#readingFingerprint !== readingFingerprint && this.#submission?.readAgain !== undefined;
  }

  /** Runs one pass over the steps. If that concludes the submission, returns a function that notifies the front end. */
  #pass(submission: SubmittedCalls): (() => void) | undefined {
    this.#passState = 'passing';
    this.#countWait();
    if (this.#isAbandoned) return this.#leave();
    if (this.#isOutdated()) return this.#readAgain(submission);
    const found = this.#findObjection();
    if (found === undefined) return this.#allow(submission);
    const [run, objection] = found;
    if (objection.kind === 'deny') return this.#deny(submission, objection.call, this.#denialOf(objection));
    if (objection.kind === 'rewritten') return this.#readAgain(submission);
    if (objection.kind === 'wait') this.#hold(run, objection);
    else {
      this.#endWait();
      this.#release('nothing');
      this.#passState = 'due';
    }
    return undefined;
  }

  #findObjection(): [StepRun, Objection] | undefined {
    const { steps } = this.#context.admissions;
    const runs = this.#runs;
    for (let at = 0; at < steps.length; at++) {
      runs[at] ??= steps[at]?.begin(this);
      const run = runs[at];
      const objection = run?.judge();
      if (run !== undefined && objection !== undefined)
        return this.#review(at, objection) ?? [run, objection];
    }
    for (const run of runs) {
      const objection = run?.confirm?.();
      if (run !== undefined && objection !== undefined) return [run, objection];
    }
    return undefined;
  }

  /** Lets the steps before position `at` replace a denial. */
  #review(at: number, objection: Objection): [StepRun, Objection] | undefined {
    if (objection.kind !== 'deny') return undefined;
    for (const run of this.#runs.slice(0, at)) {
      const instead = run?.review?.(objection);
      if (run !== undefined && instead !== undefined) return [run, instead];
    }
    return undefined;
  }

  /** While draining, a call that could have been held gets the same retryable denial as the held calls. */
  #denialOf({ call: { request }, denial }: DenyObjection): Denial {
    const mightWait = denial.waitMs > 0 && denial.waitMs <= request.hold.maxHoldMs;
    return mightWait && this.#context.admissions.isDraining ? toShutdownDenial(request) : denial;
  }

  #hold(run: StepRun, wait: Extract<Objection, { kind: 'wait' }>): void {
    const { clock, admissions } = this.#context;
    if (this.#wait?.run === run) this.#wait.timer?.cancel();
    else this.#endWait();
    const timer = wait.forMs === undefined ? undefined : clock.after(wait.forMs, () => this.wake());
    this.#wait = { ...wait, run, timer, sinceMs: clock.nowMs() };
    admissions.held.add(this);
    const kept = RETAINED_DURING[wait.waitsFor];
    if (kept !== 'everything') this.#release(kept);
  }

  #countWait(): void {
    const wait = this.#wait;
    // Saving is part of deciding, so it does not count as a hold.
    if (wait === undefined || wait.waitsFor === 'disk') return;
    const { call, waitsFor, sinceMs } = wait;
    wait.sinceMs = this.#context.clock.nowMs();
    const ms = wait.sinceMs - sinceMs;
    this.deadline.add(waitsFor, ms);
    // The governor records waits for a limit itself, because only it can separate the hold time from the round trip to
    // an owner.
    if (waitsFor !== 'limit') call.waited = { ...call.waited, heldMs: Math.max(1, call.waited.heldMs + ms) };
  }

  #endWait(): void {
    const wait = this.#wait;
    if (wait === undefined) return;
    this.#countWait();
    this.#wait = undefined;
    this.#context.admissions.held.delete(this);
    wait.timer?.cancel();
    wait.run.cancel?.();
  }

  #release(kept: Retained): void {
    for (const run of this.#runs) run?.release?.(kept);
  }

  #readAgain({ readAgain }: SubmittedCalls): (() => void) | undefined {
    this.#endWait();
    this.#release('nothing');
    this.#carried = this.calls.map(({ waited }) => waited).reduce(addWaits, NO_WAIT);
    this.#readingFingerprint = this.#context.governor.active.readingFingerprint;
    this.#close();
    return readAgain;
  }

  #allow(submission: SubmittedCalls): () => void {
    this.#endWait();
    for (const run of this.#runs) run?.decided?.(undefined);
    const decidingMs = this.#decidingMs();
    const allowed = this.calls.map((call) => new AllowedCall(this.#context, call, decidingMs));
    const decisionId = allowed[0]?.id ?? this.#context.nextDecisionId();
    this.#close();
    return () => submission.decided({ kind: 'allowed', allowed, decisionId });
  }

  #deny(submission: SubmittedCalls, denied: PendingCall, denial: Denial): () => void {
    const decidingMs = this.#decidingMs();
    for (const run of this.#runs) run?.decided?.(denial);
    const others = this.#giveUp(denied);
    denied.caller.denied(denial.waitMs);
    const { request, waited, modelChange, budgetNote } = denied;
    const recorded = deny(this.#context, {
      call: request.call,
      denial,
      waited,
      decidingMs,
      modelChange,
      budgetNote,
    });
    for (const call of others) this.#recordAbandoned(call);
    return () => submission.decided({ kind: 'denied', recorded });
  }

  #leave(): undefined {
    const cause = this.#wait?.call ?? this.calls[0];
    if (cause === undefined) this.#close();
    else for (const call of [cause, ...this.#giveUp(cause)]) this.#recordAbandoned(call);
  }

  /** Aborts the submission because of the call `cause`. Returns the other calls that already had reservations. */
  #giveUp(cause: PendingCall): PendingCall[] {
    const others = this.calls.filter((call) => call !== cause && call.reservations.length > 0);
    this.#endWait();
    this.#release('nothing');
    this.#close();
    return others;
  }

  #recordAbandoned({ request: { call }, waited }: PendingCall): void {
    const { observer, governor, nextDecisionId } = this.#context;
    observer.abandoned({ id: nextDecisionId(), call, revision: governor.active.policies.revision, waited });
  }

  /** Drops the references to the calls, so that the request body does not stay in memory while the response streams. */
  #close(): void {
    this.#submission = undefined;
    this.calls = NO_CALLS;
  }

  #decidingMs(): number {
    const heldMs = this.calls.reduce((sum, { waited }) => sum + waited.heldMs, 0);
    // biome-ignore lint/plugin: this measures how long the code runs.
    return Math.max(0, performance.now() - this.#startedMs - heldMs);
  }
}

function toShutdownDenial({ toRepeatable }: CallRequest): Denial {
  return stopping(toRepeatable().connection.id);
}

function toPending(
  { admissions, clock }: AdmissionContext,
  request: CallRequest,
  waited: Waited,
): PendingCall {
  return {
    request,
    caller: toReturningCaller(admissions.deniedCallers, clock, request.toRepeatable),
    reservations: [],
    waited,
    shadow: request.shadow,
    modelChange: undefined,
    budgetNote: undefined,
    onEnd: undefined,
  };
}
