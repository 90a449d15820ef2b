// A request for a person's approval, as it is asked, stored and listed.

import type { Unit } from '../call/unit.ts';

/** How long a request stays open, and how long the answer about a tool call is valid, from when it was opened. */
export const REQUEST_MS = 24 * 3_600_000;

/** The most characters of the arguments that a person is shown. */
export const MAX_SHOWN = 1_000;

/** The bucket of a budget that is used up. Amounts are in the unit's smallest step. */
export type AskedBudget = {
  /** The id of the budget's rule. */
  readonly rule: string;
  /** Both as in `BucketName`. */
  readonly key: readonly string[];
  readonly payer: string;
  readonly unit: Unit;
  /** The amount that an approval adds by default. */
  readonly amount: number;
  /** When the period ends, by the wall clock; absent if it never does. */
  readonly endMs?: number | undefined;
};

/** What a sidecar asks a person to approve. */
export type Question = {
  readonly namespace: string;
  readonly agent: string;
  readonly user: string;
  /** True if a team server asks. Its users are its members, who share the open requests. */
  readonly isOfMember?: boolean | undefined;
  /** See `policyLabel`. */
  readonly policy: string;
  /** For people: the tool and its upstream, or the limit and its key. */
  readonly what: string;
  /** A digest of the whole tool call, including parts that are not shown; '' for a budget. */
  readonly digest: string;
  /** The arguments of a tool call, for people. It is never logged, and '' once there is an answer. */
  readonly shown: string;
  /** Absent for a tool call. */
  readonly budget?: AskedBudget | undefined;
};

/** used: a call has used the approval, or its amount was added to the budget. */
export const APPROVAL_STATES = ['open', 'approved', 'denied', 'used'] as const;

/** Times are by the wall clock. */
export type Approval = Question & {
  readonly id: string;
  /** The same for all questions that one answer applies to. */
  readonly subject: string;
  readonly state: (typeof APPROVAL_STATES)[number];
  readonly askedMs: number;
  /** When the request expires and is forgotten. */
  readonly untilMs: number;
  /** Who has answered, and when; '' and 0 while it is open. */
  readonly by: string;
  readonly answeredMs: number;
  /** The claim that has used the approval; '' if none has. */
  readonly claim: string;
  /** True once a webhook has accepted the notification. */
  readonly isNotified: boolean;
};

/**
 * The result for waiting calls. yes: one tool call may proceed, or the budget was raised. full: too many open requests.
 */
export type ApprovalVerdict = {
  readonly kind: 'open' | 'yes' | 'no' | 'full';
  /** The id of the request, and who answered it; '' if there is none. */
  readonly id: string;
  readonly by: string;
};

/** A person's answer. `amount` is written as in a policy. */
export type PersonAnswer = {
  readonly id: string;
  readonly isYes: boolean;
  readonly by: string;
  readonly amount?: string | undefined;
};
