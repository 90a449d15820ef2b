// A request for a person's approval, as it is asked, stored and listed.

import type { Unit } from '../call/unit.ts';

/** How long a request stays open, and how long the answer about a tool call holds, from when it was asked. */
export const REQUEST_MS = 24 * 3_600_000;

/** Characters of the arguments that a person is shown. */
export const MAX_SHOWN = 1_000;

/** The bucket of a budget that is used up. Amounts are in the unit's smallest step. */
export type AskedBudget = {
  /** Id of its rule. */
  readonly rule: string;
  /** Both as in `BucketName`. */
  readonly key: readonly string[];
  readonly payer: string;
  readonly unit: Unit;
  /** What a yes adds unless it names an amount. */
  readonly amount: number;
  /** When its period ends, by the wall clock; left out for one that never does. */
  readonly endMs?: number | undefined;
};

/** What a sidecar wants to know of a person. */
export type Question = {
  readonly namespace: string;
  readonly agent: string;
  readonly user: string;
  /** See `policyLabel`. */
  readonly policy: string;
  /** For people: the tool and its upstream, or the limit and its key. */
  readonly what: string;
  /** Of all that a tool call says, shown or not; '' for a budget. */
  readonly digest: string;
  /** The arguments of a tool call, for people. It is never logged, and '' once there is an answer. */
  readonly shown: string;
  /** Left out for a tool call. */
  readonly budget?: AskedBudget | undefined;
};

/** used: a call has taken the yes, or its amount was added to the budget. */
export const APPROVAL_STATES = ['open', 'approved', 'denied', 'used'] as const;

/** Times are by the wall clock. */
export type Approval = Question & {
  readonly id: string;
  /** The same for all questions that one answer is for. */
  readonly subject: string;
  readonly state: (typeof APPROVAL_STATES)[number];
  readonly askedMs: number;
  /** From then on it is as if it had never been asked. */
  readonly untilMs: number;
  /** Who has answered, and when; '' and 0 while it is open. */
  readonly by: string;
  readonly answeredMs: number;
  /** The claim that has taken the yes; '' where none has. */
  readonly claim: string;
  /** A webhook has taken it. */
  readonly isNotified: boolean;
};

/** What waiting calls are to do. yes: one tool call may go, or the budget has been raised. full: too many requests are open. */
export type Verdict = {
  readonly kind: 'open' | 'yes' | 'no' | 'full';
  /** Of the request, and who has answered it; '' where there is none. */
  readonly id: string;
  readonly by: string;
};

/** What a person says. `amount`: as it is written in a policy. */
export type PersonAnswer = {
  readonly id: string;
  readonly isYes: boolean;
  readonly by: string;
  readonly amount?: string | undefined;
};
