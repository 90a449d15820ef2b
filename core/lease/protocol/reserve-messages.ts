// What a sidecar and the owner of a shard say to each other. Plain data: `proto/flyball/v1/control_service.proto` is the same
// on the wire, and says who may send what when.
//
// Either side may lose, double, delay or reorder messages. Numbers below are whole, and none is below 0.

import type { CallCost, Metering, OutputCap } from '../../call/cost.ts';
import type { CostVector } from '../../call/unit.ts';
import type { Sums } from '../../chain/decide-request.ts';
import type { DenyClass, Reason } from '../../denial/denial.ts';
import type { Priorities } from '../../policy/priority.ts';
import type { LeaseReport } from './old-lease-messages.ts';
import type { ShareAnswers, ShareReports } from './share-messages.ts';
import type { SharedCall } from './shared-call.ts';

/** One call asks for some limits of one shard. */
export type Ask = {
  /** Ascending over all asks of a sidecar to this shard, from 1. The same number is the same ask. */
  readonly id: number;
  /** Ids of rules. The sidecar has found that they apply. */
  readonly rules: readonly string[];
  readonly call: SharedCall;
  readonly cost: CallCost;
  /** Undefined where no rule sums an argument. */
  readonly sums?: Sums | undefined;
  readonly metering: Metering;
  /** As in `DecideRequest`. */
  readonly output?: OutputCap | undefined;
  /** The longest that the owner may hold it, in milliseconds. */
  readonly maxHoldMs: number;
  /** As in `DecideRequest`. */
  readonly isPatient?: boolean | undefined;
  /** As in `DecideRequest`. */
  readonly isHeldFirst?: boolean | undefined;
  readonly callerHash: number;
  /**
   * The call runs already, granted by an earlier owner, and costs only what it still occupies. It is granted whatever is left,
   * before others are decided about.
   */
  readonly isRunning: boolean;
};

/** An ask that was granted is over: what the call used; undefined = as reserved. Also for one whose answer never came. */
export type End = { readonly id: number; readonly used: CostVector | undefined };

/** What an open call has used so far, and what it is to hold under learned limits, cumulative; undefined = what it has used. */
export type TopUp = {
  readonly id: number;
  readonly usedSoFar: CostVector;
  readonly held?: CostVector | undefined;
};

/**
 * The most that one report may hold of each, and of characters in all of its asks where there are several. What is more goes with
 * the next one, at once. Shares, and the characters of the calls that tell which buckets they are of, always fit one report.
 */
export const REPORT_BOUNDS = {
  ...{ decided: 5_000, asks: 100, ends: 1_000, topUps: 1_000, shares: 100, equalParts: 64 },
  text: 65_536,
  shareText: 32_768,
} as const;

/** A report has no more top-ups, though owners take more: they have grown, and its size must not. */
export const SENT_TOP_UPS = 500;

/** Characters of an ask. */
export function textLengthOf({ rules, call }: Pick<Ask, 'rules' | 'call'>): number {
  const { tenant, agent, user, session, tool, model, upstream, pod } = call;
  return [...rules, tenant, agent, user, session, tool, model, upstream, pod].reduce(
    (sum, text) => sum + text.length,
    0,
  );
}

/** From a sidecar to the owner of a shard. */
export type Report = ShareReports & {
  readonly shard: number;
  /** As adopted from the owner; both 0 before the first answer. */
  readonly epoch: number;
  readonly session: number;
  /** Ascending over all reports of this sidecar to this shard. */
  readonly seq: number;
  /** Of the policies in force at the sidecar. An owner that has older ones answers once it has these. */
  readonly revision: number;
  /** Those that these policies give to the sidecar. Left out: Normal. */
  readonly priorities?: Priorities;
  /**
   * Asks whose grants the sidecar has made use of, or never will, and those whose refusals it has heard. Said once: a grant is over
   * soon in any case, and `endedBelow` tells the rest.
   */
  readonly decided: readonly number[];
  /** All asks below this number are over, and the owner has said that it knows. */
  readonly endedBelow: number;
  readonly asks: readonly Ask[];
  readonly ends: readonly End[];
  readonly topUps: readonly TopUp[];
  /** Of sidecars of earlier versions alone. */
  readonly leases: readonly LeaseReport[];
  /**
   * This owner has answered for every call that runs here since before it was adopted: it knows of all slots that are in use. One
   * report may not hold them all.
   */
  readonly toldRunning: boolean;
  /** The sidecar stops: it holds no share any more and asks for nothing. */
  readonly leaving: boolean;
};

/** How much of a limit is left, for people and headers: not a promise. */
export type Remaining = { readonly rule: string; readonly remaining: number };

/** A limit that a call did not fit. The sidecar knows the rest of it. */
export type Short = { readonly rule: string; readonly remaining: number; readonly requested: number };

/** The answer to one ask. A refused one is charged nowhere and is over. */
export type Answer = {
  readonly id: number;
  /** How long the owner held the call because it did not fit, in milliseconds. */
  readonly heldMs: number;
} & (
  | {
      readonly kind: 'granted';
      /**
       * The last report that the owner had seen when it said so first. The grant is good for a time after the *sending* of that
       * report, however often the answer is repeated.
       */
      readonly asOf: number;
      readonly limits: readonly Remaining[];
      /** The call must be sent with a cap of so many output tokens; undefined where it may go out as it came. */
      readonly outputCap?: number | undefined;
    }
  | {
      readonly kind: 'refused';
      readonly class: DenyClass;
      readonly reason: Reason;
      /** As in `Denial`. */
      readonly waitMs: number;
      /** The binding one first. */
      readonly shorts: readonly Short[];
      /** Several keys share the binding bucket, because they found no room. */
      readonly isOverflow: boolean;
    }
);

/** From the owner of a shard to a sidecar. */
export type Reply = ShareAnswers & {
  readonly shard: number;
  readonly epoch: number;
  readonly session: number;
  /** The owner gives shares. */
  readonly spreads: boolean;
  /**
   * The last report that the owner had seen. What it lends is good for a time after the *sending* of that report. 0: the
   * report was not believed; adopt epoch and session, and report anew.
   */
  readonly inReplyTo: number;
  readonly answers: readonly Answer[];
  /** Ends that were taken in. */
  readonly ended: readonly number[];
  /** The owner holds asks for so long at most, beyond what their limits allow: see `AskedShares.isUnknown`. Left out: it holds none. */
  readonly holdsMs?: number;
};

/** With what is left of its hold. */
export function afterWait(ask: Ask, waitedMs: number): Ask {
  return { ...ask, maxHoldMs: Math.max(0, ask.maxHoldMs - waitedMs) };
}
