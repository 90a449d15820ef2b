// The messages between a sidecar and the owner of a shard, as plain data. Their wire format and the rules for sending
// them are in `proto/flyball/v1/control_service.proto`.
// Invariant: all numbers are non-negative integers. Messages may be lost, duplicated, delayed or reordered.

import type { CallCost, Metering, OutputCap } from '../../call/cost.ts';
import type { CostVector } from '../../call/unit.ts';
import type { Sums } from '../../chain/decide-request.ts';
import type { DenyClass, Reason, WaitCauses } from '../../denial/denial.ts';
import type { Priorities } from '../../policy/priority.ts';
import type { BucketOfCall, ShareReplies, ShareReports } from './share-messages.ts';
import type { SharedCall } from './shared-call.ts';

/** A request to reserve the cost of one call under some limits of one shard. */
export type ReserveRequest = {
  /** A sequence number per sidecar and shard, starting at 1. A retry has the same id. */
  readonly id: number;
  /** Ids of the rules that the sidecar has matched to the call. */
  readonly rules: readonly string[];
  readonly call: SharedCall;
  readonly cost: CallCost;
  /** The values of the arguments that rules add up. Undefined if no rule sums an argument. */
  readonly sums?: Sums | undefined;
  readonly metering: Metering;
  /** As in `DecideRequest`. */
  readonly output?: OutputCap | undefined;
  /** The longest time that the owner may hold the request, in milliseconds. */
  readonly maxHoldMs: number;
  /** As in `HoldPolicy`. */
  readonly hasKnownTimeout?: boolean | undefined;
  /** As in `HoldPolicy`. */
  readonly prefersHold?: boolean | undefined;
  readonly callerHash: number;
  /**
   * True if an earlier owner granted the call and it is still running. In that case the cost includes only its
   * concurrency slots. The owner grants such a request before all others, even if no slot is free.
   */
  readonly isRunning: boolean;
};

/** A reserve request before it is assigned an id. */
export type NewRequest = Omit<ReserveRequest, 'id' | 'isRunning'>;

/**
 * Ends a reserve request, whether or not the owner has replied to it. `used` is the call's usage. If it is undefined or
 * NaN, the reserved amount is charged.
 */
export type ReserveEnd = { readonly id: number; readonly used: CostVector | undefined };

/**
 * A progress update with a running call's cumulative usage. `held` is the amount to keep reserved under learned limits,
 * and defaults to `usedSoFar`.
 */
export type ReserveProgress = {
  readonly id: number;
  readonly usedSoFar: CostVector;
  readonly held?: CostVector | undefined;
};

/**
 * Maximum number of entries of each kind in one report. `text` bounds the total characters of the reserve requests, if
 * there are several. Any excess is sent immediately in the next report. Shares and allowances, including their names
 * (`shareText`, `slotText`, `equalText`), always fit into one report.
 */
export const REPORT_BOUNDS = {
  decided: 5_000,
  reserveRequests: 100,
  ends: 1_000,
  progress: 1_000,
  shares: 100,
  equalAllowances: 64,
  equalText: 40_960,
  text: 65_536,
  shareText: 32_768,
  slotShares: 64,
  slotText: 16_384,
} as const;

/**
 * Maximum number of progress updates that a sidecar sends in one report. Owners accept more, but the report must not
 * get too large.
 */
export const SENT_TOP_UPS = 500;
/** Like SENT_TOP_UPS, for a report that also needs space for slot shares. */
export const SENT_TOP_UPS_WITH_SLOTS = 250;

/** The number of characters in a reserve request. */
export function textLengthOf({ rules, call }: Pick<ReserveRequest, 'rules' | 'call'>): number {
  const { tenant, agent, user, session, tool, model, upstream, pod, keys } = call;
  // The name is counted twice to cover the framing overhead of an entry.
  const custom = keys === undefined ? [] : [...Object.keys(keys), ...Object.entries(keys).flat()];
  return [...rules, ...custom, tenant, agent, user, session, tool, model, upstream, pod].reduce(
    (sum, text) => sum + text.length,
    0,
  );
}

/** The number of characters in a share's bucket name, or 0 if the report omits the name. */
export function nameLengthOf(name: BucketOfCall | undefined): number {
  return name === undefined ? 0 : textLengthOf({ rules: [name.rule], call: name.call });
}

/** The message from a sidecar to the owner of a shard. */
export type SidecarReport = ShareReports & {
  readonly shard: number;
  /** Epoch and session as adopted from the owner. Both are 0 before the first reply. */
  readonly epoch: number;
  readonly session: number;
  /** The report's sequence number, per sidecar and shard. */
  readonly seq: number;
  /** The revision of the sidecar's active policies. An owner with older policies replies once it has this revision. */
  readonly revision: number;
  /** The priorities that those policies give to the sidecar. Default: Normal. */
  readonly priorities?: Priorities;
  /** How long the owner took for its last reply, beyond the usual round trip. Omitted unless that reply was late. */
  readonly delayMs?: number;
  /**
   * Ids of the requests whose replies the sidecar has handled, by using the grant, discarding it, or receiving the
   * denial. Each id is sent only once. Losing one is harmless, because the grant soon expires and `endedBelow` covers
   * denials.
   */
  readonly decided: readonly number[];
  /** All requests with a lower id have ended, and the owner has acknowledged that. */
  readonly endedBelow: number;
  readonly reserveRequests: readonly ReserveRequest[];
  readonly ends: readonly ReserveEnd[];
  readonly progress: readonly ReserveProgress[];
  /**
   * True once the sidecar has reported all running calls that a previous owner granted, and this owner has replied to
   * each. The owner then knows all concurrency slots in use. Reporting those calls may take several reports.
   */
  readonly hasReportedRunning: boolean;
  /**
   * True in the sidecar's last report, which closes all its shares. That report may reach an owner of any later epoch,
   * and may reach several.
   */
  readonly leaving: boolean;
};

/**
 * An estimate of the units remaining under a limit, for views and response headers. When it is part of a grant, it also
 * gives the budget period and the amount charged to the budget.
 */
export type RemainingUnits = {
  readonly rule: string;
  readonly remaining: number;
  readonly charged?: number;
  readonly periodEndMs?: number;
};

/** A limit that had too little capacity for a call. The sidecar looks up the other details by `rule`. */
export type Shortfall = WaitCauses & {
  readonly rule: string;
  readonly remaining: number;
  readonly requested: number;
};

/** A denial as the owner sends it. */
export type SharedDenial = {
  readonly class: DenyClass;
  readonly reason: Reason;
  /** As in `Denial`. */
  readonly waitMs: number;
  /**
   * The limits that had too little capacity for the call, starting with the binding limit. For OWNER_MISSING the list
   * is normally empty. If the hub caused that denial, it contains the call's multi-cluster budgets.
   */
  readonly shortfalls: readonly Shortfall[];
  /** Whether the binding bucket is an overflow bucket, shared by the keys that did not fit into the key table. */
  readonly isOverflow: boolean;
  /** Whether the running calls of a silent sidecar block the call. `waitMs` is then the time until they expire. */
  readonly isStalled: boolean;
};

/** The owner's reply to one reserve request. A denial (`refused`) charges nothing and ends the request. */
export type ReserveReply = {
  readonly id: number;
  /** How long the owner held the call because it did not fit, in milliseconds. */
  readonly heldMs: number;
} & (
  | {
      readonly kind: 'granted';
      /**
       * The sequence number of the newest report that the owner had received when it first sent this grant. The grant
       * expires GRANT_MS after the sidecar *sent* that report, even if the reply is repeated.
       */
      readonly asOf: number;
      readonly limits: readonly RemainingUnits[];
      /**
       * The cap on output tokens that the call must be sent with; undefined if the request can be forwarded unchanged.
       */
      readonly outputCap?: number | undefined;
      /** The denial that Shadow rules would have caused, if any. */
      readonly shadow?: SharedDenial | undefined;
    }
  | ({ readonly kind: 'refused' } & SharedDenial)
);

/** The message from the owner of a shard to a sidecar. */
export type OwnerReply = ShareReplies & {
  readonly shard: number;
  readonly epoch: number;
  readonly session: number;
  /** Set if the owner leases shares of concurrency limits. The value is the same in all replies of one epoch. */
  readonly leasesSlots?: true;
  /**
   * The newest report that the owner had received. 0 means that the owner rejected the report: the sidecar must adopt
   * `epoch` and `session`, and report again.
   */
  readonly inReplyTo: number;
  readonly reserveReplies: readonly ReserveReply[];
  /** Ids of the call completions that the owner acknowledges. */
  readonly ended: readonly number[];
  /**
   * How long the owner may hold requests, even if their limits allow no such wait (see `SharesOutlook.isUnknown` and
   * `Takeover.grantsFromMs`). Omitted if the owner holds no requests.
   */
  readonly holdsMs?: number;
};
