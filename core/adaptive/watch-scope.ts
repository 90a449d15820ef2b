// The calls to one upstream that are measured and throttled together.
//
// A limit's `per` has two kinds of part. The model and the tool say what is called, and each of those can be overloaded
// on its own. The other parts say who calls. A target is overloaded by the sum of its callers, so they are measured
// together, and a caller is throttled separately only if it is the only one that fails.

import type { Call, FixedPart, KeyPart } from '../call/call.ts';
import { idOfValue, isFixedPart, valueOfPart } from '../call/custom-parts.ts';
import type { LimitRule } from '../policy/plan.ts';

export type WatchScope = Pick<LimitRule, 'appliesToTarget' | 'appliesToCaller'> & {
  /** Distinguishes the rules of this scope from all others under the same limit and upstream. */
  readonly id: string;
  /** The values that all calls in the scope have. */
  readonly key: Readonly<Partial<Record<FixedPart, string>>>;
};

/** All calls to the upstream. */
export const WHOLE_UPSTREAM: WatchScope = { id: '', key: {} };

const TARGET_PARTS: ReadonlySet<KeyPart> = new Set(['model', 'tool']);

/** The parts of `per` that name a model or a tool. */
export function targetPartsOf(per: readonly KeyPart[]): KeyPart[] {
  return per.filter((part) => TARGET_PARTS.has(part));
}

/** The parts that tell callers apart: always the agent and the user, and whatever else `per` counts separately. */
export function callerPartsOf(per: readonly KeyPart[]): KeyPart[] {
  const counted = per.filter((part) => !TARGET_PARTS.has(part) && part !== 'upstream');
  return [...new Set<KeyPart>(['agent', 'user', ...counted])];
}

/** Returns a string that is equal for two calls if they have the same key under a limit with these parts. */
export function identify(call: Call, parts: readonly KeyPart[]): string {
  let id = '';
  for (const part of parts) {
    const value = idOfValue(valueOfPart(call, part));
    id += `\n${part === 'tool' ? value.toLowerCase() : value}`;
    // Otherwise a caller could get a verified user paused by claiming that user's name.
    if (part === 'user' && call.userVerified) id += '\0';
  }
  return id;
}

/** The call's values of those parts that every call has. */
export function toScopeKey(call: Call, parts: readonly KeyPart[]): WatchScope['key'] {
  return Object.fromEntries(parts.filter(isFixedPart).map((part) => [part, call[part]]));
}
