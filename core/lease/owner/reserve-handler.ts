// Grants or denies reserve requests at the owner, using the `Decider`. Invariants:
// - A request gets exactly one result, even if it arrives several times.
// - A new call is granted only after the owner has the sidecar's policies and the grants of earlier owners have
//   expired.

import type { DecideRequest } from '../../chain/decide-request.ts';
import { deductWait } from '../../chain/hold-policy.ts';
import type { Decision, Woken } from '../../decide/decision.ts';
import { denyOwnerless, denyUnsaved } from '../../decide/deny.ts';
import { UNSENT } from '../../decide/settlement.ts';
import type { Denial } from '../../denial/denial.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { HeldCall } from '../../queue/hold-queue.ts';
import type { ReserveRequest, SidecarReport } from '../protocol/reserve-messages.ts';
import { toFullCall } from '../protocol/shared-call.ts';
import { toSharedDenial } from '../protocol/shared-denial.ts';
import type { ChunkHolder } from './chunk-holder.ts';
import type { OwnerContext } from './owner-context.ts';
import type { OwnerSession } from './owner-session.ts';
import type { ReserveGrants } from './reserve-grants.ts';
import { heldMsOf, type OpenRequest } from './reserve-requests.ts';
import type { ShardShares } from './shard-shares.ts';
import type { CallAtOwner } from './shares-outlook.ts';
import type { SlotLeases } from './slot-leases.ts';

/** The state of the `ShardOwner` that the handler works on. */
type ReserveHandlerContext = OwnerContext & {
  readonly grants: ReserveGrants;
  readonly shares: ShardShares;
  readonly slots: SlotLeases;
  readonly holder: ChunkHolder | undefined;
  readonly sessions: ReadonlyMap<string, OwnerSession>;
};

/** The reserve requests of all sidecars to one shard. */
export class ReserveHandler {
  readonly #owner: ReserveHandlerContext;
  /** Requests that wait in the decider's queue. */
  readonly #held = new Map<HeldCall, OpenRequest>();
  /** Requests that the owner cannot decide yet. */
  readonly #early = new Set<OpenRequest>();
  /** By this time sidecars should have applied the active policies. */
  #appliedByMs = Number.NEGATIVE_INFINITY;
  /** The time after which requests stop waiting for recalled units. */
  #comesByMs = Number.NEGATIVE_INFINITY;
  /** The revision of the active policies; -1 before the first. */
  #revision = -1;

  constructor(owner: ReserveHandlerContext) {
    this.#owner = owner;
  }

  /**
   * Applies the requests, progress updates and completions in a report. Running calls go first, because they may end in
   * the same report. Completions go before new requests, which can use the freed slots.
   */
  applyReport(
    sidecar: string,
    session: OwnerSession,
    { reserveRequests, decided, endedBelow, ends, progress }: SidecarReport,
    nowMs: number,
  ): void {
    for (const id of decided) {
      session.requests.denied.delete(id);
      this.#owner.grants.release(session.requests.open.get(id), nowMs);
    }
    session.requests.forgetBelow(endedBelow);
    for (const request of reserveRequests)
      if (request.isRunning) this.#receive(sidecar, session, request, nowMs);
    for (const { id, usedSoFar, held } of progress) {
      const state = session.requests.open.get(id)?.state;
      if (state?.kind === 'granted')
        this.#owner.decider.reportProgress(state.reservation, usedSoFar, nowMs, held);
    }
    for (const { id, used } of ends) this.#end(session, id, used, nowMs);
    for (const request of reserveRequests)
      if (!request.isRunning) this.#receive(sidecar, session, request, nowMs);
  }

  /** Decides the waiting requests that can be decided now. */
  decideWaiting(nowMs: number): void {
    this.#owner.grants.releaseExpired(nowMs);
    // Iterate over a copy: requests that must keep waiting are added again.
    for (const open of [...this.#early]) {
      if (!this.#canDecide(open, nowMs)) continue;
      this.#early.delete(open);
      this.#decide(open, nowMs);
    }
    for (const { held, decision } of this.#owner.decider.wake(nowMs)) {
      const open = this.#held.get(held);
      this.#held.delete(held);
      if (open === undefined) throw new Error('the decider woke a held call that has no reserve request');
      if (this.#isOutdated(open) || this.#lacksChunk(open, decision, nowMs))
        this.#undo(open, decision, nowMs);
      else this.#decided(open, decision, nowMs);
    }
  }

  /** The requests that wait for the hub. */
  get drawing(): readonly CallAtOwner[] {
    return [...this.#early].filter(({ drawsUntilMs }) => drawsUntilMs !== undefined).map(toRequestedCall);
  }

  /** Cleans up after a request that has ended, in any state. */
  close(open: OpenRequest, used: readonly number[] | undefined, nowMs: number): void {
    this.#early.delete(open);
    this.#owner.grants.end(open, used, nowMs);
    const { state } = open;
    if (state.kind === 'held') {
      this.#held.delete(state.held);
      this.#owner.decider.cancelHeld(state.held);
    }
  }

  /** Denies the grants that waited for a write that failed. */
  usageSaveFailed(nowMs: number): void {
    for (const open of this.#owner.grants.usageSaveFailed()) {
      this.close(open, UNSENT, nowMs);
      this.#deny(open, denyUnsaved(open.request.callerHash, false), nowMs);
    }
  }

  /** Call this when new policies become active. Sidecars then get some time to apply them. */
  policiesChanged(revision: number, nowMs: number): void {
    this.#revision = revision;
    this.#appliedByMs = nowMs + this.#owner.tuning.requests.applyTimeoutMs;
  }

  /** The first time after `afterMs` at which a waiting request may become decidable; Infinity for none. */
  nextRetryMs(afterMs: number): number {
    if (this.#early.size === 0) return Number.POSITIVE_INFINITY;
    const times = [this.#owner.takeover.grantsFromMs, this.#appliedByMs, this.#comesByMs];
    return Math.min(...times.filter((atMs) => atMs > afterMs));
  }

  get #rules(): readonly LimitRule[] {
    return this.#owner.decider.policySet?.rules ?? [];
  }

  #receive(sidecar: string, session: OwnerSession, request: ReserveRequest, nowMs: number): void {
    // The reply may have been lost, so send it again.
    const denial = session.requests.denied.get(request.id);
    if (denial !== undefined) {
      session.reply(denial);
      return;
    }
    const known = session.requests.open.get(request.id);
    if (known !== undefined) {
      const sent = this.#owner.grants.sentGrantOf(known);
      if (sent !== undefined) session.reply(sent);
      return;
    }
    if (session.requests.isFull) return;
    const open: OpenRequest = {
      sidecar,
      request,
      sinceMs: nowMs,
      state: { kind: 'early' },
      isWithheld: false,
    };
    session.requests.open.set(request.id, open);
    if (this.#canDecide(open, nowMs)) this.#decide(open, nowMs);
    else this.#early.add(open);
  }

  /**
   * Whether the request can be decided now. If the sidecar's policies are newer, the owner must receive them first. If
   * they are older, the sidecar gets some time to catch up. A new owner must also know which units are still in use.
   */
  #canDecide(open: OpenRequest, nowMs: number): boolean {
    const { sidecar, request, state } = open;
    if (state.kind === 'early' && nowMs < (state.notBeforeMs ?? nowMs)) return false;
    // Under older policies, a new limit would not count the call.
    if (this.#revision < (this.#owner.sessions.get(sidecar)?.revision ?? 0)) return false;
    if (request.isRunning) return true;
    // A grant from the previous owner may still be used, in addition to any new grant.
    if (nowMs < this.#owner.takeover.grantsFromMs) return false;
    if (this.#isOutdated(open)) return nowMs >= this.#appliedByMs;
    // A missing sidecar may still have running calls, whose slots would be granted twice.
    if (!this.#owner.takeover.hasMissing) return true;
    return !this.#rules.some(
      (rule) => request.rules.includes(rule.id) && this.#owner.takeover.isInDoubt(rule, nowMs),
    );
  }

  /**
   * Whether the request refers to a removed limit because the sidecar's policies are outdated. Once the sidecar is up
   * to date, it re-evaluates such a call itself. The exception is a limit in a policy that this owner cannot parse.
   */
  #isOutdated({ sidecar, request }: OpenRequest): boolean {
    const isPartial = this.#owner.decider.policySet?.isPartial === true;
    if (!isPartial && this.#owner.sessions.get(sidecar)?.revision === this.#revision) return false;
    const active = new Set(this.#rules.map(({ id }) => id));
    return request.rules.some((id) => !active.has(id));
  }

  #decide(open: OpenRequest, nowMs: number): void {
    const request = deductWait(open.request, nowMs - open.sinceMs);
    const decideRequest = toDecideRequest(request, (rule) =>
      this.#owner.weightOf(open.sidecar, request.call.tenant, rule),
    );
    if (open.request.isRunning) {
      this.#decided(open, this.#owner.decider.resume(decideRequest, nowMs), nowMs);
      return;
    }
    if (this.#isOutdated(open)) {
      // No limit would count this call, so a grant would bypass the limit that replaced the removed one.
      this.#deny(open, denyOwnerless([], open.request.callerHash), nowMs);
      return;
    }
    const decision = this.#decideWithShares(open, decideRequest, nowMs);
    if (decision === undefined) return;
    if (decision.kind === 'hold') {
      open.state = { kind: 'held', held: decision.held };
      this.#held.set(decision.held, open);
    } else this.#decided(open, decision, nowMs);
  }

  /**
   * Returns the decision, or undefined if the request must wait. It may be waiting for recalled units, for the hub, or
   * for missing sidecars to report.
   */
  #decideWithShares(open: OpenRequest, decideRequest: DecideRequest, nowMs: number): Decision | undefined {
    const requested = toRequestedCall(open);
    const { forOthers, recovering, isUnknown, ...outlook } = this.#owner.shares.beforeRequest(
      requested,
      nowMs,
    );
    const drawnByMs = this.#drawnByMs(open, requested, nowMs);
    const comesByMs = Math.max(
      outlook.comesByMs,
      this.#owner.slots.beforeRequest(requested, nowMs),
      drawnByMs,
    );
    const mayHold = isUnknown && this.#early.size < this.#owner.tuning.requests.maxWaiting;
    const heldUntilMs = mayHold ? open.sinceMs + this.#owner.tuning.requests.unknownHoldMs : nowMs;
    if (heldUntilMs > nowMs) this.#owner.sessions.get(open.sidecar)?.hold(heldUntilMs, nowMs);
    if (comesByMs > nowMs)
      this.#comesByMs = this.#comesByMs > nowMs ? Math.min(this.#comesByMs, comesByMs) : comesByMs;
    if (Math.max(comesByMs, heldUntilMs) > nowMs) {
      open.state = {
        kind: 'early',
        notBeforeMs: comesByMs > nowMs ? nowMs : nowMs + this.#owner.tuning.requests.unknownRetryMs,
      };
      this.#early.add(open);
      return undefined;
    }
    if (open.drawsUntilMs !== undefined) {
      const drawn = this.#rules.filter(({ id, shape }) => shape.isDrawn && requested.rules.includes(id));
      return { kind: 'deny', denial: denyOwnerless(drawn, open.request.callerHash) };
    }
    const { decider } = this.#owner;
    const decision = decider.ownerBuckets.withDeducted(forOthers, () =>
      decider.ownerBuckets.withWholeRate(recovering, () => decider.decide(decideRequest, nowMs)),
    );
    if (decision.kind === 'deny' && decision.denial.waitMs > 0) this.#owner.shares.denied(requested, nowMs);
    return decision;
  }

  /**
   * Returns the time at which the request stops waiting for the hub. Sets `drawsUntilMs` if the request cannot be
   * decided without the hub.
   */
  #drawnByMs(open: OpenRequest, requested: CallAtOwner, nowMs: number): number {
    const outlook = this.#owner.holder?.beforeRequest(requested, nowMs) ?? 'decide';
    open.drawsUntilMs =
      outlook === 'decide'
        ? undefined
        : (open.drawsUntilMs ?? nowMs + this.#owner.tuning.requests.drawHoldMs);
    const mayWait = outlook === 'wait' && this.#early.size < this.#owner.tuning.requests.maxWaiting;
    if (!mayWait || open.drawsUntilMs === undefined) return nowMs;
    this.#owner.sessions.get(open.sidecar)?.hold(open.drawsUntilMs, nowMs);
    return open.drawsUntilMs;
  }

  /**
   * Whether a held call was denied, or had its output cap lowered, while the cluster had leased too few units from the
   * hub.
   */
  #lacksChunk(open: OpenRequest, decision: Woken['decision'], nowMs: number): boolean {
    if (this.#owner.holder === undefined) return false;
    const cap = decision.kind === 'allow' ? decision.cap?.tokens : undefined;
    const isLowered = cap !== undefined && cap < (open.request.output?.tokens ?? 0);
    const isUsedUp = decision.kind === 'deny' && decision.denial.reason === 'BUDGET_EXHAUSTED';
    return (
      (isLowered || isUsedUp) && this.#owner.holder.beforeRequest(toRequestedCall(open), nowMs) !== 'decide'
    );
  }

  #decided(open: OpenRequest, decision: Exclude<Decision, { kind: 'hold' }>, nowMs: number): void {
    if (decision.kind === 'needs-owner')
      throw new Error('an owner attempted to send a reserve request to another owner');
    if (decision.kind === 'deny') {
      this.#deny(open, decision.denial, nowMs);
      return;
    }
    this.#owner.shares.granted(toRequestedCall(open), nowMs);
    this.#owner.grants.add(open, decision, nowMs);
  }

  /** Undoes the decision on a held request. It is decided again, with its sidecar's new policies or a larger chunk. */
  #undo(open: OpenRequest, decision: Woken['decision'], nowMs: number): void {
    if (decision.kind === 'allow') this.#owner.decider.settle(decision.reservation, UNSENT, nowMs);
    open.state = { kind: 'early' };
    this.#early.add(open);
  }

  #deny(open: OpenRequest, denial: Denial, nowMs: number): void {
    const { sidecar, request } = open;
    const session = this.#owner.sessions.get(sidecar);
    const reply = {
      kind: 'refused',
      id: request.id,
      heldMs: heldMsOf(open, nowMs),
      ...toSharedDenial(denial, this.#rules),
    } as const;
    session?.requests.deny(reply);
    session?.reply(reply);
  }

  #end(session: OwnerSession, id: number, used: readonly number[] | undefined, nowMs: number): void {
    const open = session.requests.open.get(id);
    session.requests.end(id);
    if (open !== undefined) this.close(open, used, nowMs);
    const version = this.#owner.decider.durable?.version ?? 0;
    session.end(id, open?.state.kind === 'granted' ? { rows: open.state.chain.rows, version } : undefined);
  }
}

/** The request names its rules. The sidecar has already matched them to the call. */
function toDecideRequest(request: ReserveRequest, weightUnder: DecideRequest['weightUnder']): DecideRequest {
  const { call, rules, cost, sums, output, metering, callerHash } = request;
  return {
    call: toFullCall(call),
    cost,
    output,
    metering,
    // The reserve request doubles as the hold policy, since it has all the fields that an owner needs.
    hold: request,
    callerHash: () => callerHash,
    terms: { kind: 'requested', rules, sums },
    weightUnder,
  };
}

function toRequestedCall({ sidecar, sinceMs, request: { rules, call, cost } }: OpenRequest): CallAtOwner {
  return { sidecar, sinceMs, rules, call: toFullCall(call), cost };
}
