// One call that reserves shared limits. Its requests go to several owners concurrently. If one denies the call, the
// grants of the others are released.
//
// A grant keeps other calls waiting, so two calls could each wait for what the other was granted. Two rules prevent that:
// a grant is released as soon as it expires, and under a budget with margins, a call does not wait for an earlier part
// while it has a later one. Contending calls therefore end up in one queue.

import type { CostVector } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { longestBudgetWaitMs, longestHoldMs, longestWaitMs } from '../../../core/chain/hold-policy.ts';
import { sumsOf } from '../../../core/decide/argument-sum.ts';
import { denyOwnerless } from '../../../core/decide/deny.ts';
import { UNSENT } from '../../../core/decide/settlement.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { memberIdOf } from '../../../core/key/member-rules.ts';
import type { ReserveReply } from '../../../core/lease/protocol/reserve-messages.ts';
import { GRANT_MS } from '../../../core/lease/protocol/safety.ts';
import { toSharedCall } from '../../../core/lease/protocol/shared-call.ts';
import { toFullDenial } from '../../../core/lease/protocol/shared-denial.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { MAX_HOLD_MS } from '../../call/deadline.ts';
import type { SharedGrant, SharedReply } from '../../call/shared-limits.ts';
import { mayEnforceAlone } from './owner-unavailable.ts';
import type { ReserveOutcome } from './reserve-outcome.ts';
import type { ShardClient } from './shard-client.ts';

/** A subset of a call's limits. All of them are in the same shard and have the same `members`. */
export type ShardRules = { readonly shardClient: ShardClient; readonly rules: readonly LimitRule[] };

export type ReservingCallOptions = {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly request: DecideRequest;
  /** In an order that is the same for all calls. */
  readonly parts: readonly ShardRules[];
  /** Called once, asynchronously. */
  readonly onReply: (reply: SharedReply) => void;
  /** Called once, before `onReply`. */
  readonly ended: (outcome: ReserveOutcome, tookMs: number) => void;
};

type Refusal = Extract<ReserveReply, { kind: 'refused' }>;

type ShardRequest = ShardRules & {
  /** The id of the reserve request; 0 if none was sent. */
  id: number;
  /**
   * `alone` means that the owner is unavailable. This process then decides from its shares, or from the full limit if
   * that is allowed. `released` means that the grant was returned, and must be requested again.
   */
  state: 'pending' | 'granted' | 'released' | 'alone';
  /** Set if the last request may not wait, or continues a wait for running calls under a budget. */
  kind?: 'probe' | 'extension' | undefined;
  grantedMs: number;
  /** True once the owner has missed the request's deadline. */
  isLate?: boolean;
  /** For how long the owner held earlier requests that waited for running calls under a budget. */
  budgetHeldMs?: number;
  /** The denial that Shadow rules would have caused if they were enforced. It refers to the last granted request. */
  shadow?: Denial | undefined;
};

/**
 * A call that cannot be decided without its owner waits for this much of an outage. That covers a takeover after a
 * crash, and a restart of etcd.
 */
const GAP_MS = 20_000;

/** An owner that denies a call sooner has not held it, for example because its queue is full. */
const MIN_EXPIRED_HOLD_MS = 1_000;

/** The reserve requests of one call. The constructor sends them. */
export class ReservingCall implements SharedGrant {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Cleared once the call is granted, because the request references a body and the call may run for hours. */
  #undecided: ReservingCallOptions | undefined;
  readonly #sinceMs: number;
  /** How long after `#sinceMs` owners may hold the call. */
  #holdMs: number;
  readonly #parts: readonly ShardRequest[];
  readonly #remaining = new Map<string, number>();
  /** The lowest output cap that any owner has set. */
  #outputCap = Number.POSITIVE_INFINITY;
  /** The longest time for which any owner held the call. */
  #heldMs = 0;
  #hasEnded = false;

  constructor(options: ReservingCallOptions) {
    const { clock, request, parts } = options;
    this.#clock = clock;
    this.#undecided = options;
    this.#sinceMs = clock.nowMs();
    const maxWaitMs = parts.flatMap(({ rules }) =>
      rules.map((rule) => longestWaitMs(rule, request.hold, request.hold.hasKnownTimeout === true)),
    );
    this.#holdMs = Math.min(request.hold.maxHoldMs, Math.max(...maxWaitMs));
    this.#parts = parts.map((part) => this.#start(part));
    // The callbacks must not run before the constructor returns.
    if (this.#parts.every(({ state }) => state === 'alone')) queueMicrotask(() => this.#grantIfComplete());
  }

  get #options(): ReservingCallOptions {
    if (this.#undecided === undefined) throw new Error('cannot decide a call that was already granted');
    return this.#undecided;
  }

  settle(actual: CostVector | undefined): void {
    for (const { shardClient, id, state } of this.#parts)
      if (state === 'granted') shardClient.end(id, actual);
  }

  reportProgress(usedSoFar: CostVector, toReserve: CostVector): void {
    for (const { shardClient, id, state } of this.#parts)
      if (state === 'granted') shardClient.reportProgress(id, usedSoFar, toReserve);
  }

  /** Cancels the reserve requests because the caller has disconnected. */
  giveUp(): void {
    if (!this.#hasEnded) this.#end('abandoned');
  }

  /** Releases expired grants, and continues without the owners that have timed out. Call it periodically. */
  checkTimeouts(nowMs: number): void {
    if (!this.#hasEnded) this.#releaseGrants(nowMs - GRANT_MS);
    for (const part of this.#parts) {
      if (this.#hasEnded) return;
      if (part.state === 'pending') this.#checkTimeout(part, nowMs);
    }
  }

  #checkTimeout(part: ShardRequest, nowMs: number): void {
    const { shardClient, rules } = part;
    const { request } = this.#options;
    const lastMs = this.#sinceMs + longestHoldMs(request.hold);
    if (nowMs < Math.min(shardClient.heldUntilMs, lastMs)) return;
    const isLate = nowMs >= shardClient.deadlineMs(this.#sinceMs, this.#holdMs);
    if (!isLate && !shardClient.isLost(nowMs)) return;
    // Do not mark the owner as unavailable if it has announced a hold, even though this call cannot wait that long.
    if (isLate && nowMs >= shardClient.heldUntilMs) shardClient.gaveUp(nowMs);
    part.isLate ||= isLate;
    const localAtMs = Math.max(
      ...rules.map((rule) => (mayEnforceAlone(rule) ? nowMs : shardClient.localAtMs(rule, request, nowMs))),
    );
    if (localAtMs <= nowMs) this.#continueWithout(part, true);
    else if (isLate && localAtMs > lastMs && !this.#waitsForOwner(part, nowMs))
      this.#continueWithout(part, false);
  }

  /** Whether the outage may still be a gap of seconds, and both the client and the limits allow the wait. */
  #waitsForOwner({ shardClient, rules }: ShardRequest, nowMs: number): boolean {
    const { hold } = this.#options.request;
    const waitMs = Math.min(GAP_MS, longestHoldMs(hold), ...rules.map(({ maxEndWaitMs }) => maxEndWaitMs));
    return nowMs < Math.min(this.#sinceMs + waitMs, shardClient.silentSinceMs + GAP_MS);
  }

  #start({ shardClient, rules }: ShardRules): ShardRequest {
    const isAlone = rules.every(mayEnforceAlone) && shardClient.isLost(this.#sinceMs);
    const part: ShardRequest = {
      shardClient,
      rules,
      id: 0,
      state: isAlone ? 'alone' : 'pending',
      grantedMs: 0,
    };
    if (!isAlone) this.#sendRequest(part, this.#holdMs);
    return part;
  }

  #sendRequest(part: ShardRequest, maxHoldMs: number, kind?: ShardRequest['kind']): void {
    const { call, cost, output, metering, hold, callerHash } = this.#options.request;
    const wanted = {
      rules: part.rules.map(({ id }) => id),
      call: toSharedCall(call, part.rules),
      cost,
      sums: sumsOf(part.rules, call),
      output,
      metering,
      maxHoldMs,
      hasKnownTimeout: kind === 'extension' || hold.hasKnownTimeout,
      prefersHold: hold.prefersHold,
      callerHash: callerHash(),
    };
    part.state = 'pending';
    part.kind = kind;
    part.id = part.shardClient.reserve(
      wanted,
      (reply) => this.#handleReply(part, reply),
      part.rules,
      this.#clock.nowMs(),
    );
  }

  /** Returns the grants that arrived at or before `untilMs` to their owners. */
  #releaseGrants(untilMs: number): void {
    for (const part of this.#parts) {
      if (part.state !== 'granted' || part.grantedMs > untilMs) continue;
      part.shardClient.end(part.id, UNSENT);
      part.state = 'released';
    }
  }

  /** Sends new reserve requests for grants that were released while another owner held the call. */
  #renew(nowMs: number): void {
    this.#releaseGrants(nowMs - GRANT_MS);
    if (this.#parts.every(({ state }) => state !== 'released')) return;
    const hasMargins = this.#parts.some(({ rules }) => rules.some(({ assumeMaxCost }) => assumeMaxCost));
    const lastGranted = this.#parts.findLastIndex(({ state }) => state === 'granted');
    for (const [at, part] of this.#parts.entries()) {
      if (part.state !== 'released') continue;
      if (at < lastGranted && hasMargins) this.#sendRequest(part, 0, 'probe');
      else this.#sendRequest(part, this.#remainingHoldMs);
    }
  }

  get #remainingHoldMs(): number {
    return Math.max(0, this.#holdMs - (this.#clock.nowMs() - this.#sinceMs));
  }

  #handleReply(part: ShardRequest, reply: ReserveReply): void {
    this.#heldMs = Math.max(this.#heldMs, (part.budgetHeldMs ?? 0) + reply.heldMs);
    if (reply.kind === 'refused') {
      this.#handleRefusal(part, reply);
      return;
    }
    part.state = 'granted';
    part.grantedMs = this.#clock.nowMs();
    part.shadow = reply.shadow && toFullDenial(reply.shadow, part.rules);
    this.#outputCap = Math.min(this.#outputCap, reply.outputCap ?? Number.POSITIVE_INFINITY);
    const members = part.rules[0]?.members;
    for (const { rule: id, remaining } of reply.limits)
      this.#remaining.set(memberIdOf({ id, members }), remaining);
    this.#grantIfComplete();
  }

  #handleRefusal(part: ShardRequest, reply: Refusal): void {
    if (part.kind === 'probe' && reply.class === 'THROTTLED') {
      this.#releaseGrants(Number.POSITIVE_INFINITY);
      this.#sendRequest(part, this.#remainingHoldMs);
      return;
    }
    if (this.#extendBudgetWait(part, reply)) return;
    // The owner could not save the grant during the outage that made it late. It may be able to now.
    if (reply.reason === 'STATE_NOT_SAVED' && part.isLate && this.#waitsForOwner(part, this.#clock.nowMs())) {
      part.isLate = false;
      this.#sendRequest(part, 0);
      return;
    }
    const isShadow = part.rules.every(({ shadow }) => shadow);
    // A denial that names no limit means that this sidecar's policies are outdated. Do not enforce the removed limit
    // locally, because that would bypass the current limits.
    if (reply.reason === 'OWNER_MISSING' && (isShadow || reply.shortfalls.length === 0))
      this.#continueWithout(part, isShadow);
    else this.#deny('refused', toFullDenial(reply, part.rules));
  }

  /**
   * Repeats a request whose hold expired while it waited for running calls under a budget. Such a call may wait longer
   * than an owner holds one request. Returns false if the denial is final.
   */
  #extendBudgetWait(part: ShardRequest, reply: Refusal): boolean {
    // A budget gives these reasons only while running calls may still leave enough.
    const isWaiting = reply.reason === 'SPEND_RATE_EXCEEDED' || reply.reason === 'TOKEN_RATE_EXCEEDED';
    const isRejected = part.kind === 'extension' && reply.heldMs < MIN_EXPIRED_HOLD_MS;
    if (!isWaiting || isRejected || reply.isStalled || reply.shortfalls.length === 0) return false;
    const boundsMs = reply.shortfalls.map((short) => {
      const rule = part.rules.find(({ id }) => id === short.rule);
      return rule === undefined ? 0 : longestBudgetWaitMs(rule, this.#options.request.hold);
    });
    const waitedMs = this.#clock.nowMs() - this.#sinceMs;
    const moreMs = Math.min(MAX_HOLD_MS, Math.floor(Math.min(...boundsMs) - waitedMs));
    if (moreMs <= 0) return false;
    part.budgetHeldMs = (part.budgetHeldMs ?? 0) + reply.heldMs;
    this.#holdMs = Math.max(this.#holdMs, waitedMs + moreMs);
    this.#sendRequest(part, moreMs, 'extension');
    return true;
  }

  #continueWithout(part: ShardRequest, isAllowed: boolean): void {
    const { shardClient, id, rules } = part;
    if (!isAllowed) {
      this.#deny('unavailable', denyOwnerless(rules, this.#options.request.callerHash()));
      return;
    }
    shardClient.end(id, UNSENT);
    part.state = 'alone';
    this.#grantIfComplete();
  }

  #grantIfComplete(): void {
    const isPending = (): boolean => this.#parts.some(({ state }) => state === 'pending');
    if (this.#hasEnded || isPending()) return;
    this.#renew(this.#clock.nowMs());
    if (isPending()) return;
    const alone = this.#parts.flatMap(({ state, rules }) => (state === 'alone' ? rules : []));
    this.#hasEnded = true;
    const { ended, onReply } = this.#options;
    this.#undecided = undefined;
    ended(alone.length > 0 ? 'alone' : 'granted', this.#clock.nowMs() - this.#sinceMs);
    const granted = {
      grant: this,
      remaining: this.#remaining,
      alone,
      whole: alone.filter(mayEnforceAlone),
      outputCap: this.#outputCap,
      shadow: this.#parts.find(({ state, shadow }) => state === 'granted' && shadow !== undefined)?.shadow,
    };
    onReply({ kind: 'granted', heldMs: this.#heldMs, ...granted });
  }

  #deny(outcome: ReserveOutcome, denial: Denial): void {
    this.#end(outcome);
    this.#options.onReply({ kind: 'denied', heldMs: this.#heldMs, denial });
  }

  /** Ends a call that will not be sent. Releases its grants and cancels its open requests. */
  #end(outcome: ReserveOutcome): void {
    this.#hasEnded = true;
    const { ended } = this.#options;
    for (const { shardClient, id, state } of this.#parts)
      if (state === 'pending' || state === 'granted') shardClient.end(id, UNSENT);
    ended(outcome, this.#clock.nowMs() - this.#sinceMs);
  }
}
