// What a stop says, whether a policy or a person has made it. `core/stop/` enforces it.

import type { PolicyName } from '../denial/denial.ts';

/** What a target may name. `runaway`: the id of what a rule for runaways has met, which is no glob. */
export const TARGET_PARTS = ['namespace', 'agent', 'user', 'session', 'tool', 'runaway'] as const;

/** Globs that must all match a call. Without any it is everything. */
export type StopTarget = { readonly [Part in (typeof TARGET_PARTS)[number]]?: string | undefined };

/** Characters of the longest reason: a denial has room for so many. */
export const MAX_REASON_LENGTH = 120;

export type Stop = {
  readonly target: StopTarget;
  /** By the wall clock; Infinity where it has no end. */
  readonly untilMs: number;
  /** For the agent and for people; '' where none was given. */
  readonly reason: string;
  /** A person, as they name themselves, or the policy that has it. */
  readonly by: string | PolicyName;
};
