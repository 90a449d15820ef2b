// The contract between the driver of an admission (admission.ts) and its steps (../steps/).
//
// A step says what it thinks of a request's calls at this moment. It has no timer and never answers a client. It may
// be asked any number of times, so it must take nothing twice.

import type { Call } from '../../core/call/call.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { FinalDecision, Preview } from '../../core/decide/decision.ts';
import type { ModelGroup } from '../../core/decide/model-groups.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Price } from '../../core/prices/price.ts';
import type { CallFacts } from '../protocol/protocol.ts';
import type { ReadTurn } from '../protocol/turns/turn-reader.ts';
import type { Fields } from '../transport/http1/fields.ts';
import type { SettledCall } from './call-observer.ts';
import type { CallRequest, UnqueuedRequest } from './call-request.ts';
import type { Deadline, WaitKind } from './deadline.ts';
import type { ReturningCaller } from './denied-callers.ts';
import type { Waited } from './waited.ts';

/** One row of the list of steps. */
export interface AdmissionStep {
  /** The step judges tools even if no policy does. Otherwise tool calls are read only while a rule or a stop needs them. */
  readonly judgesTools?: boolean;
  /** Starts the step's work on one request. Undefined while no active rule needs the step: it is asked again. */
  begin(admission: OpenAdmission): StepRun | undefined;
  /** A dry run, as for gRPC's `Check`: what becomes of `later`, the preview by the steps after this one. */
  preview?(request: UnqueuedRequest, later: Preview): Preview;
}

/** A step's work on one request. Each of the first three methods returns undefined if it has no objection. */
export interface StepRun {
  judge?(): Objection | undefined;
  /** Like `judge`, once no step has judged against the request. Its calls then have their reservations. */
  confirm?(): Objection | undefined;
  /** May replace the denial by a later step, for example with a wait. */
  review?(call: PendingCall, denial: Denial): Objection | undefined;
  /** The request no longer waits for this step. */
  cancel?(): void;
  /** Gives back what the step has taken for the calls, because they do not leave now. */
  release?(): void;
  /** The calls are allowed, or get this denial. */
  decided?(denial: Denial | undefined): void;
  /** Takes the head of the upstream's response. Returns the fields for the client. */
  answered?(status: number, fields: Fields): Fields;
}

export type Objection =
  | { readonly kind: 'deny'; readonly call: PendingCall; readonly denial: Denial }
  /** Lasts until the step calls `wake`, the rules change, or `forMs` have passed. */
  | {
      readonly kind: 'wait';
      readonly call: PendingCall;
      readonly waitsFor: WaitKind;
      readonly forMs?: number;
    }
  /** The step has changed a call. All reservations are returned, and the steps start again. */
  | { readonly kind: 'changed' }
  /** The step has changed the request's content. The front end reads it again. */
  | { readonly kind: 'rewritten' };

/** What a step sees of a request. */
export interface OpenAdmission {
  /** The calls to decide. A front end may replace them, for example after it has read its request again. */
  readonly calls: readonly PendingCall[];
  readonly content: AdmittedContent;
  readonly deadline: Deadline;
  /** Has all steps judge the request again, now or when the current pass ends. Does nothing once it is decided. */
  wake(): void;
}

/** One call until it is decided. Steps write its mutable fields. */
export type PendingCall = {
  request: CallRequest;
  readonly caller: ReturningCaller;
  /** Under the agent's own limits, then under those of each payer. */
  readonly reservations: CallReservation[];
  /** The call as the limit that last denied it saw it: with the model to which that limit applies. */
  deniedAs?: Call;
  waited: Waited;
  /** The denial that a Shadow rule other than a limit would have caused. */
  shadow: Denial | undefined;
  modelChange: ModelChange | undefined;
  /** Called if the allowed call ends without having run. */
  undo: (() => void) | undefined;
  /** Called if the allowed call is never made, and its caller never learned that it was allowed. */
  giveBack: (() => void) | undefined;
  /** Must not refer to the request, because a call may be settled long after its request has ended. */
  onSettled: ((call: SettledCall) => void) | undefined;
};

/** What the governor has allowed, and for which request under which generation of the policies. */
type CallReservation = {
  readonly decision: Extract<FinalDecision, { kind: 'allow' }>;
  readonly request: DecideRequest;
  readonly generation: number;
  /** Set for a call that can run several models, which has a reservation for each group of its buckets. */
  readonly group: ModelGroup | undefined;
};

/** The parts of a request that steps may read or change, as far as its front end has them. */
export type AdmittedContent = {
  /** What tells a repeat of the request's one call from another call. */
  readonly sent?: { readonly target: string; readonly body: Buffer | undefined } | undefined;
  readonly model?: EditableModelCall | undefined;
};

/** A model call whose body was parsed. */
export interface EditableModelCall {
  /** Undefined unless runaways are detected and the request has a history. */
  readonly turn: Omit<ReadTurn, 'withNote'> | undefined;
  /** Adds a note for the model. The step must return `rewritten`. */
  addNote(note: string): void;
  /** Undefined if the model has no price at this upstream. */
  priceOf(model: string): Price | undefined;
  /** The same call with `model` instead of `from`. Undefined if the model cannot be changed. */
  withModel(from: string, model: string, maxOutputTokens: number | undefined): ModelVariant | undefined;
}

export type ModelVariant = {
  readonly request: CallRequest;
  readonly leastOutputTokens: number;
  readonly tier: CallFacts['tier'];
  /** Makes this the variant that is sent. */
  use(): void;
};
