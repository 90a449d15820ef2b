// Types for creating, storing and listing approval requests.

import { UNKNOWN } from '../call/call.ts';
import { isUserName } from '../call/short-ids.ts';
import type { Unit } from '../call/unit.ts';

/**
 * How long an approval request stays open. The verdict on a tool call expires at the same time, measured from when the
 * request was opened.
 */
export const REQUEST_MS = 24 * 3_600_000;

/**
 * How long a deferred request stays open, which covers a weekend. Its verdict then lasts as long, and so does the record
 * that its call was made, because the webhook may repeat the verdict for that time.
 */
export const DEFERRED_REQUEST_MS = 7 * REQUEST_MS;

/** The `by` of a request that has ended because nobody decided it in time. */
export const BY_EXPIRY = '(expired)';

/** Maximum length of the arguments shown to the approver. */
export const MAX_SHOWN = 1_000;

/** Maximum length of a call that the approver asks to see whole. It fits into one message to a control plane. */
export const MAX_WHOLE_CALL = 150_000;

/** Maximum length of `Question.counted`. Any further limit counts the call again. */
export const MAX_COUNTED = 32;

/** Maximum number of addresses that one approval can trust, and the maximum length of each. */
export const MAX_ADDRESSES = 10;
export const MAX_ADDRESS_LENGTH = 100;

/**
 * How long an approval can be remembered. `session` allows the same call, and its addresses, for the rest of the session.
 * `always` trusts the call's addresses until the approval is withdrawn.
 */
export const REMEMBER_SCOPES = ['session', 'always'] as const;
export type RememberScope = (typeof REMEMBER_SCOPES)[number];

/** The bucket of an exhausted budget. Amounts are in the unit's smallest denomination, such as micro-dollars. */
export type ExhaustedBudget = {
  /** The id of the budget's rule. */
  readonly rule: string;
  /** `key` and `payer` identify the bucket. See `BucketName`. */
  readonly key: readonly string[];
  readonly payer: string;
  readonly unit: Unit;
  /** The amount that an approval adds by default. */
  readonly amount: number;
  /** When the period ends, in wall-clock time; absent if it never does. */
  readonly endMs?: number | undefined;
};

/** An approval request as submitted by a sidecar. */
export type Question = {
  readonly namespace: string;
  readonly agent: string;
  readonly user: string;
  /** Whether the request comes from a gateway, whose members share the quota of open requests. */
  readonly isOfMember?: boolean | undefined;
  /** The pod whose call opened the request, and its owner as TYPE/NAME. Only an operator sets them. */
  readonly pod?: string | undefined;
  readonly workload?: string | undefined;
  /** See `policyLabel`. */
  readonly policy: string;
  /** Human-readable subject: the tool and its upstream, or the limit and its key. */
  readonly what: string;
  /** A digest of the whole tool call, including parts that are not shown; '' for a budget. */
  readonly digest: string;
  /** The tool call's arguments, formatted for display. Never logged, and cleared once there is a verdict. */
  readonly shown: string;
  /** The session of a tool call, if it has one. */
  readonly session?: string | undefined;
  /** A digest that is equal for the calls that count as a repeat of this one. */
  readonly repeatKey?: string | undefined;
  /** The unknown addresses that can be trusted. Never logged, and cleared by a verdict that is not remembered. */
  readonly addresses?: readonly string[] | undefined;
  /** Whether the call would need no approval if `addresses` were known. */
  readonly isOnlyAddresses?: boolean | undefined;
  /** A number that changes with the user's next message. Absent unless the call has just come from a model. */
  readonly turn?: number | undefined;
  /** Set if no call waits for the verdict. The agent repeats the call later, perhaps more than once. */
  readonly isDeferred?: true | undefined;
  /** For a deferred call: digests of the ids of the limits that have counted it in the model's response. */
  readonly counted?: readonly string[] | undefined;
  /** The exhausted budget. Absent for a tool call. */
  readonly budget?: ExhaustedBudget | undefined;
};

/** A question with the id of its approval request. */
export type AskedQuestion = Question & { readonly id: string };

/**
 * The states of an approval request. `used` means that a call has consumed the approval, or that the approved amount
 * was added to the budget.
 */
export const APPROVAL_STATES = ['open', 'approved', 'denied', 'used'] as const;

/** A stored approval request. Timestamps are wall-clock times. */
export type Approval = Question & {
  readonly id: string;
  /** Deduplication key: one verdict applies to all requests with the same subject. */
  readonly subject: string;
  readonly state: (typeof APPROVAL_STATES)[number];
  readonly askedMs: number;
  /** When the request expires and is forgotten, unless `remember` is `always`. */
  readonly untilMs: number;
  /** Who decided the request, and when; '' and 0 while it is open. */
  readonly by: string;
  readonly answeredMs: number;
  /** The claim token of the call that used the approval, or '' if the approval is unused. */
  readonly claim: string;
  /** True once a webhook has accepted the notification. */
  readonly isNotified: boolean;
  /** The length of the whole call, if that is stored beside the request. */
  readonly callLength?: number | undefined;
  /** The `turn` of each call that has waited for the request. */
  readonly turns?: readonly number[] | undefined;
  /** Set if the approval also applies to later calls. With the state `denied`, it was withdrawn. */
  readonly remember?: RememberScope | undefined;
  /**
   * Whether a call is waiting for this open request; undefined if that is unknown, or if the request is deferred. It is
   * listed, but never stored.
   */
  readonly isWaiting?: boolean | undefined;
};

/**
 * The result returned to calls that are waiting for approval. `yes` means that one tool call may proceed, or that the
 * budget was raised. `used` means that a deferred call has already been made. `full` means that too many requests are
 * open.
 */
export type ApprovalVerdict = {
  readonly kind: 'open' | 'yes' | 'no' | 'used' | 'full';
  /** `id` identifies the approval request, and `by` names the approver. Each is '' if there is none. */
  readonly id: string;
  readonly by: string;
  /** The `counted` of the request. */
  readonly counted?: readonly string[] | undefined;
};

/** An approver's verdict. `amount` uses policy syntax. */
export type ApproverVerdict = {
  readonly id: string;
  readonly isYes: boolean;
  readonly by: string;
  readonly amount?: string | undefined;
  readonly remember?: RememberScope | undefined;
};

/** Returns the request without anything from the call's arguments. */
export function withoutArguments<Request extends Question>(request: Request): Request {
  return { ...request, shown: '', addresses: undefined };
}

/** Returns the request for display on one machine, where an id that the agent made up for its user adds nothing. */
export function withoutGeneratedUser(request: Approval): Approval {
  return request.isOfMember || isUserName(request.user) ? request : { ...request, user: UNKNOWN };
}

/** Says where a request came from, such as ` (pod release-x7k2p of job/release)`. Returns '' if it names no pod. */
export function describeOrigin({ pod, workload }: Pick<Question, 'pod' | 'workload'>): string {
  if (pod === undefined) return '';
  return workload === undefined || workload === `pod/${pod}`
    ? ` (pod ${pod})`
    : ` (pod ${pod} of ${workload})`;
}
