// The contract between the admission driver (admission.ts) and the admission steps (../steps/).
//
// The driver calls the steps in order, in one or more passes. A step evaluates the request's calls in their current
// state. It has no timer, never responds to a client, and must not acquire a resource twice.

import type { BudgetNote } from '../../core/budget-notes/budget-note.ts';
import type { Call } from '../../core/call/call.ts';
import type { CostVector } from '../../core/call/unit.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { FinalDecision, Preview } from '../../core/decide/decision.ts';
import type { ModelGroup } from '../../core/decide/model-groups.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { CeilingRule } from '../../core/policy/plan.ts';
import type { Price } from '../../core/prices/price.ts';
import type { CallFacts } from '../protocol/protocol.ts';
import type { NoteWriter, PlacedNote } from '../protocol/turns/note-writer.ts';
import type { ReadTurn } from '../protocol/turns/turn-reader.ts';
import type { Fields } from '../transport/http1/fields.ts';
import type { SettledCall } from './call-observer.ts';
import type { CallRequest, UnqueuedRequest } from './call-request.ts';
import type { Deadline, WaitKind } from './deadline.ts';
import type { ReturningCaller } from './denied-callers.ts';
import type { Waited } from './waited.ts';

/**
 * One check in the list of sidecar/steps/steps.ts. It can deny a request's calls, make them wait, or change them.
 *
 * @example Hold calls of the tool `deploy` until `opensMs`, and deny those whose client cannot wait that long.
 * ```ts
 * function deployWindow(nowMs: () => number, opensMs: number): AdmissionStep {
 *   return {
 *     judgesTools: true,
 *     begin: (admission) => ({
 *       judge: () => {
 *         const call = admission.calls.find(({ request }) => matchesTool(['deploy'], request.call.toolNames));
 *         const forMs = opensMs - nowMs();
 *         if (call === undefined || forMs <= 0) return undefined;
 *         return forMs > admission.deadline.remainingForRule(call.request.hold)
 *           ? { kind: 'deny', call, denial: CLOSED }
 *           : { kind: 'wait', call, waitsFor: 'rule', forMs };
 *       },
 *     }),
 *   };
 * }
 * ```
 */
export interface AdmissionStep {
  /** Set this if the step inspects tool calls. Otherwise they are parsed only while a rule or a stop needs them. */
  readonly judgesTools?: boolean;
  /** Starts the step for one request, or returns undefined to skip it in this pass. */
  begin(admission: OpenAdmission): StepRun | undefined;
  /**
   * Performs a dry run, for example for gRPC's `Check`. `later` is the result of the subsequent steps. Return it
   * unchanged, or return a replacement.
   */
  preview?(request: UnqueuedRequest, later: Preview): Preview;
}

/**
 * A step's state for one request. Most steps need only `judge`. The first three methods return undefined if they have
 * no objection.
 *
 * A step undoes its own effects: in `release` until the calls are allowed, and with {@link onCallEnd} afterwards.
 */
export interface StepRun {
  /** Evaluates the calls. Called in every pass, unless an earlier step has returned an objection. */
  judge(): Objection | undefined;
  /**
   * Called after every step's `judge` has run without an objection in this pass. At that point the calls have their
   * reservations.
   */
  confirm?(): Objection | undefined;
  /** Called when a later step denies a call. Can replace that denial, for example with a wait. */
  review?(denied: DenyObjection): Objection | undefined;
  /** Called when a wait that this step requested ends, for any reason. */
  cancel?(): void;
  /**
   * Called when the calls are not being sent now. Releases the resources that the step has acquired, except those named
   * by `kept`. It must be idempotent, because it may be called repeatedly, before anything was acquired, and after a
   * denial. It is not called for a `lookup` or `disk` wait.
   */
  release?(kept: Retained): void;
  /**
   * Called when the calls are denied, or with undefined when they are allowed. Not called if they are abandoned or
   * parsed again.
   */
  decided?(denial: Denial | undefined): void;
  /** Receives the status and headers of the upstream's response. Returns the headers for the client. */
  onResponse?(status: number, fields: Fields): Fields;
}

/** The resources that a call keeps when the steps release everything else. */
export type Retained = 'reservations' | 'nothing';

export type DenyObjection = {
  readonly kind: 'deny';
  readonly call: PendingCall;
  readonly denial: Denial;
  /** The call as evaluated by the limit that denied it. It may have a different model, or the identity of a payer. */
  readonly deniedAs?: Call;
};

export type Objection =
  | DenyObjection
  /** The request waits until the step calls `wake`, the rules change, or `forMs` have passed. */
  | {
      readonly kind: 'wait';
      readonly call: PendingCall;
      readonly waitsFor: WaitKind;
      readonly forMs?: number;
    }
  /** The step has modified a call. All steps release their resources for it, and a new pass starts. */
  | { readonly kind: 'changed' }
  /** The step has modified the request's content, so the front end must parse the request again. */
  | { readonly kind: 'rewritten' };

/** The view of an undecided request that is passed to admission steps. */
export interface OpenAdmission {
  /** The calls to decide. A front end may replace them, for example after it has parsed the request again. */
  readonly calls: readonly PendingCall[];
  readonly content: AdmittedContent;
  readonly deadline: Deadline;
  /** Starts a new pass, now or when the current one ends. Does nothing once the request is decided. */
  wake(): void;
}

/** A call that is awaiting a decision. Steps update its mutable fields. */
export type PendingCall = {
  request: CallRequest;
  readonly caller: ReturningCaller;
  /** Reservations under the agent's own limits, followed by those of each payer. Only the limit steps modify this. */
  readonly reservations: CallReservation[];
  waited: Waited;
  /** The denial that a Shadow rule would have caused if it were enforced. Denials by limits are not recorded here. */
  shadow: Denial | undefined;
  modelChange: ModelChange | undefined;
  budgetNote: BudgetNote | undefined;
  /** Asked at settlement, if a subscription may bill the call. Like `onEnd`, it must not refer to the request. */
  isCoveredByPlan?: () => boolean;
  /** Set with {@link onCallEnd}. */
  onEnd: ((end: CallEnd) => void) | undefined;
};

/**
 * How an allowed call ended, with its usage. 'abandoned' means that the call was never made, and the caller never
 * learned that it was allowed.
 */
export type CallEnd =
  | 'abandoned'
  | ({ readonly actual: CostVector | undefined } & Partial<
      Pick<SettledCall, 'spendMicros' | 'usage' | 'estimated' | 'failure'>
    >);

/**
 * Registers a listener for the end of an allowed call. Call it from `decided`. Listeners run in reverse order. They
 * must not refer to the request, because a call may be settled long after its request has ended.
 */
export function onCallEnd(call: PendingCall, listener: (end: CallEnd) => void): void {
  const earlier = call.onEnd;
  call.onEnd =
    earlier === undefined
      ? listener
      : (end) => {
          listener(end);
          earlier(end);
        };
}

/** A reservation granted by the governor. It records the request and the policy generation at the time of the grant. */
type CallReservation = {
  readonly decision: Extract<FinalDecision, { kind: 'allow' }>;
  readonly request: DecideRequest & Pick<CallRequest, 'isProvisional'>;
  readonly generation: number;
  /**
   * The group of buckets that this reservation covers. Set only if the call can run several models, because such a call
   * has one reservation per group.
   */
  readonly group: ModelGroup | undefined;
};

/** The parts of a request that admission steps may read or change. A front end need not provide all of them. */
export type AdmittedContent = {
  /**
   * The request's target and body, used to tell a retry from a different call. Set only if the request has a single
   * call.
   */
  readonly sent?: { readonly target: string; readonly body: Buffer | undefined } | undefined;
  readonly model?: EditableModelCall | undefined;
  /** The batch-only admission step (steps/batches.ts). Set if the calls represent the models of a batch. */
  readonly batch?: AdmissionStep | undefined;
  /** The step for the rules on a host (front-ends/forward-proxy/host-admission.ts). Set if the call is a tunnel. */
  readonly host?: AdmissionStep | undefined;
};

/** A model call whose body was parsed. */
export interface EditableModelCall {
  /**
   * The latest turn of the conversation. Set only if a step needs it and the request has a history. `notes` is absent
   * in a simulation, which has no request body.
   */
  readonly turn: (Omit<ReadTurn, 'notes'> & { readonly notes?: NoteWriter }) | undefined;
  /** The smallest output cap that the provider accepts, summed over all requested choices. */
  readonly leastOutputTokens?: number | undefined;
  /** What to tell the model about its runaway. The runaway step sets it in each pass, for the step in steps/notes/. */
  runawayNote?: string | undefined;
  /** Like `runawayNote`, for a subscription plan that is close to a ceiling. */
  ceilingNote?: CeilingNote | undefined;
  /** The notes to write into the request. Only the step in steps/notes/ sets them, and it then returns `rewritten`. */
  notes?: readonly PlacedNote[];
  /** The id of the earlier response that this call continues. The provider stores that response. */
  readonly previousResponseId?: string | undefined;
  /** The model's price at this upstream, if it has one. */
  priceOf(model: string): Price | undefined;
  /** Returns a variant of the call that uses `model` instead of `from`, or undefined if the model cannot be changed. */
  withModel(from: string, model: string, maxOutputTokens: number | undefined): ModelVariant | undefined;
}

export type CeilingNote = { readonly rule: CeilingRule; readonly text: string };

export type ModelVariant = {
  readonly request: CallRequest;
  readonly leastOutputTokens: number;
  readonly tier: CallFacts['tier'];
  /** Selects this variant as the one to send upstream. */
  select(): void;
};
