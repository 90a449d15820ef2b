// Two tables that all denial-rendering code reads. One maps each deny class to its representation in each protocol. The
// other lists the classes that each reason may have.

import type { Denial, DenyClass, Reason } from './denial.ts';

/** What an agent's loop should do about a denial. */
export type AdvisedAction = 'wait' | 'reduce' | 'use_task' | 'stop' | 'ask_human';

/**
 * How a class announces its wait.
 * - none: waiting does not help, or the wait is unknown.
 * - wait: `Retry-After` has the denial's wait, clamped to [minMs, maxMs]. `inMs` adds `retry-after-ms`.
 */
type RetryAfterRule =
  | { readonly kind: 'none' }
  | { readonly kind: 'wait'; readonly minMs: number; readonly maxMs: number; readonly inMs: boolean };

export type DenyClassRule = {
  /** The HTTP status for the OpenAI API format and for plain HTTP. It is never 409, because SDKs retry that status. */
  readonly httpStatus: number;
  /** Name of the gRPC status code. */
  readonly grpcCode:
    | 'RESOURCE_EXHAUSTED'
    | 'OUT_OF_RANGE'
    | 'PERMISSION_DENIED'
    | 'INVALID_ARGUMENT'
    | 'UNAUTHENTICATED'
    | 'UNAVAILABLE';
  readonly retryAfter: RetryAfterRule;
  /**
   * The `x-should-retry` header, which the OpenAI and Anthropic SDKs honor. If it is absent, they decide by status and
   * Retry-After.
   */
  readonly shouldRetry: 'absent' | 'false';
  readonly action: AdvisedAction;
  /** True when the same call, unchanged, may pass later. */
  readonly retryable: boolean;
};

/** The largest delay-seconds value that all clients support (RFC 9111, 1.2.2: at least 2^31). */
export const MAX_WAIT_MS = 2_147_483_647_000;

const NO_WAIT: RetryAfterRule = { kind: 'none' };

/** The protocol mapping and retry behavior of each deny class. */
export const DENY_CLASS_RULES: Readonly<Record<DenyClass, DenyClassRule>> = {
  THROTTLED: {
    httpStatus: 429,
    grpcCode: 'RESOURCE_EXHAUSTED',
    retryAfter: { kind: 'wait', minMs: 1, maxMs: MAX_WAIT_MS, inMs: true },
    shouldRetry: 'absent',
    action: 'wait',
    retryable: true,
  },
  // Omit retry-after-ms: some SDKs prefer it and honor any duration, which would block their caller for too long.
  DEFERRED: {
    httpStatus: 429,
    grpcCode: 'RESOURCE_EXHAUSTED',
    retryAfter: { kind: 'wait', minMs: 1, maxMs: MAX_WAIT_MS, inMs: false },
    shouldRetry: 'false',
    action: 'stop',
    retryable: true,
  },
  EXHAUSTED: {
    httpStatus: 429,
    grpcCode: 'RESOURCE_EXHAUSTED',
    retryAfter: NO_WAIT,
    shouldRetry: 'false',
    action: 'ask_human',
    retryable: false,
  },
  TOO_LARGE: {
    httpStatus: 413,
    grpcCode: 'OUT_OF_RANGE',
    retryAfter: NO_WAIT,
    shouldRetry: 'false',
    action: 'reduce',
    retryable: false,
  },
  FORBIDDEN: {
    httpStatus: 403,
    grpcCode: 'PERMISSION_DENIED',
    retryAfter: NO_WAIT,
    shouldRetry: 'false',
    action: 'stop',
    retryable: false,
  },
  INVALID: {
    httpStatus: 400,
    grpcCode: 'INVALID_ARGUMENT',
    retryAfter: NO_WAIT,
    shouldRetry: 'false',
    action: 'stop',
    retryable: false,
  },
  UNAUTHENTICATED: {
    httpStatus: 401,
    grpcCode: 'UNAUTHENTICATED',
    retryAfter: NO_WAIT,
    shouldRetry: 'false',
    action: 'ask_human',
    retryable: false,
  },
  UPSTREAM_FAILED: {
    httpStatus: 502,
    grpcCode: 'UNAVAILABLE',
    retryAfter: NO_WAIT,
    shouldRetry: 'absent',
    action: 'wait',
    retryable: true,
  },
  UNAVAILABLE: {
    httpStatus: 503,
    grpcCode: 'UNAVAILABLE',
    retryAfter: { kind: 'wait', minMs: 1000, maxMs: 5000, inMs: true },
    shouldRetry: 'absent',
    action: 'wait',
    retryable: true,
  },
};

export type ReasonRule = {
  /** The classes that may carry the reason. */
  readonly classes: readonly DenyClass[];
  /**
   * True if the denial is caused by insufficient capacity in the violated limits. If false, a denial may still name a
   * limit, but that limit's level is irrelevant. An example is a USD limit that denies a model without a price.
   */
  readonly byNumbers: boolean;
  /** One sentence, sent to the caller if the denial has no `detail`. */
  readonly meaning: string;
};

const BY_WAIT = ['THROTTLED', 'DEFERRED'] as const;

/**
 * The allowed classes and the default message for each reason. It is a bug to build a denial with a class that is not
 * listed for its reason.
 */
export const REASON_RULES: Readonly<Record<Reason, ReasonRule>> = {
  REQUEST_RATE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The rate limit on requests was reached.',
  },
  TOOL_RATE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The rate limit on tool calls was reached.',
  },
  TOKEN_RATE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The rate limit on tokens was reached.',
  },
  SPEND_RATE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The rate limit on spending was reached.',
  },
  COMPUTE_RATE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The rate limit on the running time of tools or local models was reached.',
  },
  CONCURRENCY_EXCEEDED: { classes: BY_WAIT, byNumbers: true, meaning: 'Too many calls are running at once.' },
  SESSIONS_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The limit on active sessions was reached. Sessions that are already active may continue.',
  },
  SUM_RATE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'The rate limit on the sum of a tool argument was reached.',
  },
  PROVIDER_REFUSES: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'The provider rejected many calls in a row, so calls to it are paused.',
  },
  LOOPING: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'The call was repeated many times without waiting, so it is denied for a while.',
  },
  BUDGET_EXHAUSTED: {
    classes: ['THROTTLED', 'DEFERRED', 'EXHAUSTED'],
    byNumbers: true,
    meaning: 'A budget is used up.',
  },
  BUDGET_OVERRUN: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'The call was ended, because it ran past its maximum cost while a budget was used up.',
  },
  PACE_EXCEEDED: {
    classes: BY_WAIT,
    byNumbers: true,
    meaning: 'Spending is ahead of the pace of a budget.',
  },
  PLAN_CEILING_REACHED: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'A window of the subscription plan has reached the ceiling that a policy sets.',
  },
  APPROVAL_PENDING: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'The call requires approval, which is still pending.',
  },
  APPROVAL_DENIED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'An approver denied the tool call, its arguments cannot be shown, or nobody can approve it.',
  },
  APPROVAL_USED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'The call was approved, and has already been made.',
  },
  APPROVAL_UNAVAILABLE: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'The call requires approval, but approvals are currently unavailable.',
  },
  REQUEST_EXCEEDS_LIMIT: {
    classes: ['TOO_LARGE'],
    byNumbers: true,
    meaning: 'The call is larger than a limit allows for a single call.',
  },
  BODY_TOO_LARGE: {
    classes: ['TOO_LARGE'],
    byNumbers: false,
    meaning: 'The request body is too large.',
  },
  LIMIT_IS_ZERO: {
    classes: ['FORBIDDEN'],
    byNumbers: true,
    meaning: 'A limit of 0 forbids calls of this kind.',
  },
  TOOL_RESTRICTED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'A policy does not allow this tool call.',
  },
  STOPPED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'A person or a policy has stopped the agent, its user, session or namespace, or the tool.',
  },
  INTERRUPTED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'A stop interrupted the call while it was in progress.',
  },
  ROUTE_NOT_METERED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'A limit counts tokens or dollars, which Flyball cannot meter on this route.',
  },
  CALL_NOT_READABLE: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning:
      'A rule needs a part of the call that Flyball cannot read, such as the tool calls in its response.',
  },
  MODEL_WITHOUT_PRICE: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'A limit counts dollars, but the model is not in the price table.',
  },
  COST_NOT_BOUNDED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning:
      'The cost of the call has no upper bound, as with a web search under a strict limit, or a limited tool in a loop.',
  },
  ARGUMENT_NOT_SUMMED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'A limit sums an argument that is missing, negative or not a number.',
  },
  SUBAGENT_TOO_DEEP: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'The subagent is nested more deeply than a policy allows.',
  },
  SESSION_TOO_OLD: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'The session is older than a policy allows.',
  },
  MALFORMED_REQUEST: { classes: ['INVALID'], byNumbers: false, meaning: 'The request is malformed.' },
  UPGRADE_NOT_FORWARDED: {
    classes: ['INVALID'],
    byNumbers: false,
    meaning:
      'The WebSocket, upgrade or CONNECT request was not forwarded: it cannot be governed, or the upstream rejected it.',
  },
  UNKNOWN_ROUTE: { classes: ['INVALID'], byNumbers: false, meaning: 'The path does not match any upstream.' },
  IDENTITY_INVALID: {
    classes: ['UNAUTHENTICATED'],
    byNumbers: false,
    meaning: 'The identity of the caller is missing or inconsistent.',
  },
  UPSTREAM_UNREACHABLE: {
    classes: ['UPSTREAM_FAILED'],
    byNumbers: false,
    meaning: 'No connection to the upstream could be made.',
  },
  UPSTREAM_TIMEOUT: {
    classes: ['UPSTREAM_FAILED'],
    byNumbers: false,
    meaning: 'The upstream did not respond in time.',
  },
  UPSTREAM_BROKEN: {
    classes: ['UPSTREAM_FAILED'],
    byNumbers: false,
    meaning: 'The upstream closed the connection before responding, or sent an invalid response.',
  },
  POLICIES_MISSING: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'No policies have been received yet, so no call can be allowed.',
  },
  STATE_NOT_SAVED: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'Usage cannot be saved at the moment, so calls under a budget or an always-on limit are denied.',
  },
  OWNER_MISSING: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'A shared limit cannot be checked, because the control plane is not responding.',
  },
  SHUTTING_DOWN: { classes: ['UNAVAILABLE'], byNumbers: false, meaning: 'This process is shutting down.' },
  TOO_MUCH_HELD: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'Other requests are using all of the memory that the sidecar has for request bodies.',
  },
  TOO_MANY_CALLS: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'Too many calls to this MCP server or gateway are already running or waiting.',
  },
  TOO_MANY_RESERVATIONS: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'Too many gRPC reservations are open.',
  },
  TOO_MANY_WATCHERS: { classes: BY_WAIT, byNumbers: false, meaning: 'Too many gRPC watch streams are open.' },
  TOO_MANY_TASKS: {
    classes: BY_WAIT,
    byNumbers: false,
    meaning: 'Too many tasks are running, stored or being waited for.',
  },
  TASKS_UNAVAILABLE: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'Tasks cannot be stored or read at the moment.',
  },
  ROUTE_NOT_ALLOWED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: "A sidecar or a gateway does not lend the provider's key on this route.",
  },
  ACCOUNT_NOT_ALLOWED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'The call comes from another account on the machine, and the port lends a key or a token.',
  },
  OBJECT_NOT_OWNED: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: "The request refers to a stored object that belongs to another of the gateway's users.",
  },
  OWNERS_UNAVAILABLE: {
    classes: ['UNAVAILABLE'],
    byNumbers: false,
    meaning: 'A gateway cannot read or record who owns a stored object.',
  },
  TABLE_FULL: {
    classes: ['FORBIDDEN'],
    byNumbers: false,
    meaning: 'Flyball has no room for a record that the call needs, and waiting does not help.',
  },
  UPSTREAM_KEY_REJECTED: {
    classes: ['UPSTREAM_FAILED'],
    byNumbers: false,
    meaning: "The upstream rejected the key that a gateway lent. The caller's token is valid.",
  },
};

/** True if a denial of this class may have this reason. */
export function mayCarry(denyClass: DenyClass, reason: Reason): boolean {
  return REASON_RULES[reason].classes.includes(denyClass);
}

/**
 * Reasons that override their class's HTTP status. WebSocket clients fall back to HTTP after a 426, but give up after a
 * 400.
 */
const REASON_STATUS: Partial<Readonly<Record<Reason, number>>> = {
  UPSTREAM_TIMEOUT: 504,
  UPGRADE_NOT_FORWARDED: 426,
};

/** Returns the HTTP status for a denial. A reason-specific status takes precedence over the status of the class. */
export function httpStatusOf(denial: Pick<Denial, 'class' | 'reason'>): number {
  return REASON_STATUS[denial.reason] ?? DENY_CLASS_RULES[denial.class].httpStatus;
}

/**
 * Returns false if the call certainly did not reach an upstream, and null if that is unknown. It is unknown if the
 * request was already sent and then the upstream timed out or failed, or Flyball ended the call. It never returns true,
 * because an executed call is not denied.
 */
export function executedOf({ reason, wasSent }: Pick<Denial, 'reason' | 'wasSent'>): false | null {
  return wasSent || reason === 'UPSTREAM_TIMEOUT' || reason === 'UPSTREAM_BROKEN' || isInterruption(reason)
    ? null
    : false;
}

/** Whether Flyball gives this reason when it ends a call that is running. */
export function isInterruption(reason: Reason): boolean {
  return reason === 'INTERRUPTED' || reason === 'BUDGET_OVERRUN';
}
