// The definition of a stop, made by a policy or a person. `core/stops/` enforces it.

import type { PolicyName } from '../denial/denial.ts';
import type { TenantScope } from './tenant-scope.ts';

/**
 * The parts that a target may name. `runaway` is the id of a detected runaway, not a glob. `key` has globs for custom
 * parts (core/stops/key-globs.ts).
 */
export const TARGET_PARTS = ['namespace', 'agent', 'user', 'session', 'tool', 'key', 'runaway'] as const;

/** Globs that must all match a call. An empty target matches every call. */
export type StopTarget = { readonly [Part in (typeof TARGET_PARTS)[number]]?: string | undefined };

/** The maximum length of a stop's reason, in characters, so that it fits into a denial. */
export const MAX_REASON_LENGTH = 120;

export type Stop = TenantScope & {
  readonly target: StopTarget;
  /** The wall-clock expiry time; Infinity if the stop has no end. */
  readonly untilMs: number;
  /** Shown to the agent and to users; '' if none was given. */
  readonly reason: string;
  /** The author: an unverified name supplied by a user, or the policy that contains the stop. */
  readonly by: string | PolicyName;
};
