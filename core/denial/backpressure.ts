// The machine-readable object that describes a denial. Every protocol carries it unchanged inside a protocol-specific
// envelope. It contains only fixed words and names from policies, and never text from the caller.

import type { FixedPart, KeyPart } from '../call/call.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import { toBoundedInteger } from './amount.ts';
import type { Denial, DenyClass, Reason, Violation } from './denial.ts';
import { type AdvisedAction, DENY_CLASS_RULES, executedOf } from './deny-class.ts';
import { fitDenial } from './fit-denial.ts';
import { announcedWait } from './retry-after.ts';
import { countedViolations, maxPerCallOf } from './violation.ts';

/** The scope of the limit that denied the call. It is `policy` if all calls selected by the policy share one bucket. */
export type DenialScope = FixedPart | 'policy';

type PolicyReference = {
  /** The policy's namespace, or null for a ClusterRateLimitPolicy. */
  readonly namespace: string | null;
  readonly name: string;
  /**
   * The name of the limit within the policy. It is null if the policy denied the call without a limit, for example by
   * restricting the tool.
   */
  readonly limit: string | null;
  readonly revision: number;
};

/**
 * A limit's amounts and the amount that the denied call requested. All are integers in the smallest denomination of
 * `unit`.
 */
type LimitReading = {
  readonly unit: string;
  readonly quota: number;
  /** 0 for concurrency and for other limits without a window. */
  readonly windowSeconds: number;
  readonly remaining: number;
  readonly requested: number;
};

/** What the caller can do instead. `reduce` means that the call would be allowed if it needed at most `maxUnits`. */
type Alternative = { readonly kind: 'reduce'; readonly maxUnits: number };

/** Version 1 of the object. Every key but `approvalId` is always present. Null means unknown, or not applicable to the class. */
export type Backpressure = {
  readonly v: 1;
  readonly decisionId: string;
  readonly class: DenyClass;
  readonly reason: Reason;
  readonly action: AdvisedAction;
  /** False guarantees that the call did not reach an upstream. Null means that it may have. */
  readonly executed: false | null;
  /** Whether the same call, unchanged, may pass later. */
  readonly retryable: boolean;
  /** How long to wait before retrying, including jitter. It is at least 1. */
  readonly retryAfterMs: number | null;
  readonly scope: DenialScope | null;
  readonly policy: PolicyReference | null;
  /** The binding limit; null if the denial was not caused by insufficient capacity. */
  readonly limit: LimitReading | null;
  /** Violated limits, the binding one first; at most eight. */
  readonly violations: readonly { readonly policy: PolicyReference; readonly limit: LimitReading }[];
  readonly attempt: number;
  readonly alternatives: readonly Alternative[];
  /** The approval request that the call waits for, or whose verdict denies it. Absent if there is none. */
  readonly approvalId?: string;
};

export type BackpressureContext = {
  readonly decisionId: string;
  /** The attempt number of this call, starting at 1. */
  readonly attempt: number;
};

/** The maximum size in bytes of the object, and of any body that contains it. */
export const MAX_SIGNAL_BYTES = 2048;

/** The key parts, ordered from the narrowest scope to the widest. */
const SCOPE_ORDER: readonly FixedPart[] = [
  'session',
  'user',
  'tool',
  'model',
  'upstream',
  'pod',
  'agent',
  'tenant',
];

/**
 * The scope of a limit: the narrowest part of its key, in the order session, user, tool, model, upstream, pod, agent,
 * tenant; `policy` for an empty key.
 */
export function scopeOf(per: readonly KeyPart[]): DenialScope {
  return SCOPE_ORDER.find((part) => per.includes(part)) ?? 'policy';
}

/**
 * Builds the Backpressure object for a denial. Its JSON form is at most MAX_SIGNAL_BYTES. If it is too large, trailing
 * violations are dropped first. Then names are truncated and marked with `~`.
 */
export function toBackpressure(denial: Denial, context: BackpressureContext): Backpressure {
  return fitDenial(
    denial,
    (fitted) => toObject(fitted, context),
    (object) => JSON.stringify(object).length <= MAX_SIGNAL_BYTES,
  );
}

function toObject(denial: Denial, context: BackpressureContext): Backpressure {
  const rule = DENY_CLASS_RULES[denial.class];
  const named = denial.violations[0];
  const counted = countedViolations(denial);
  const binding = counted[0];
  return {
    v: 1,
    decisionId: context.decisionId,
    class: denial.class,
    reason: denial.reason,
    action: rule.action,
    executed: executedOf(denial),
    retryable: rule.retryable,
    retryAfterMs: announcedWait(denial)?.ms ?? null,
    scope: named === undefined ? null : scopeOf(named.per),
    policy: toBinding(denial),
    limit: binding === undefined ? null : toLimitReading(binding),
    violations: counted.map((violation) => ({
      policy: toPolicyReference(violation),
      limit: toLimitReading(violation),
    })),
    attempt: Math.max(1, toBoundedInteger(context.attempt)),
    alternatives: toAlternatives(denial.class, binding),
    ...(denial.approvalId !== undefined && { approvalId: denial.approvalId }),
  };
}

function toBinding({ violations: [named], policy }: Denial): PolicyReference | null {
  if (named !== undefined) return toPolicyReference(named);
  if (policy === undefined) return null;
  return { namespace: policy.namespace ?? null, name: policy.name, limit: null, revision: policy.revision };
}

function toPolicyReference(violation: Violation): PolicyReference {
  const { namespace = null, name, revision } = violation.policy;
  return { namespace, name, limit: violation.limit, revision };
}

function toLimitReading(violation: Violation): LimitReading {
  return {
    unit: UNIT_TABLE[violation.unit].label.wire,
    quota: toBoundedInteger(violation.quota),
    windowSeconds: toBoundedInteger(violation.windowSeconds),
    remaining: toBoundedInteger(violation.remaining),
    requested: toBoundedInteger(Math.ceil(violation.requested)),
  };
}

function toAlternatives(denyClass: DenyClass, binding: Violation | undefined): readonly Alternative[] {
  if (denyClass !== 'TOO_LARGE' || binding === undefined) return [];
  return [{ kind: 'reduce', maxUnits: maxPerCallOf(binding) }];
}
