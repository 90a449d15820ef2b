// The owner's record of one sidecar's reserve requests, based on RIFL (Lee et al., "Implementing Linearizability at
// Large Scale and Low Latency", SOSP 2015). Invariant: each request is decided once and ended once, even if it arrives
// several times. Reports are applied in order, so a request never arrives again after it has ended.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Chain } from '../../chain/chain.ts';
import type { ReservationId } from '../../chain/engine.ts';
import type { Decider } from '../../decide/decider.ts';
import { type HeldCall, MAX_HELD } from '../../queue/hold-queue.ts';
import type { ReserveReply, ReserveRequest } from '../protocol/reserve-messages.ts';

export type GrantedReply = Extract<ReserveReply, { kind: 'granted' }>;
type DeniedReply = Extract<ReserveReply, { kind: 'refused' }>;

/** A reserve request that has not ended. */
export type OpenRequest = {
  readonly sidecar: string;
  readonly request: ReserveRequest;
  /** When the owner first received the request. */
  readonly sinceMs: number;
  state: /** The owner cannot decide yet. */
  /** `notBeforeMs` is the earliest time at which a retry can succeed. */
    | { readonly kind: 'early'; readonly notBeforeMs?: number }
    | { readonly kind: 'held'; readonly held: HeldCall }
    /** The units are reserved. `reply` is sent once their usage is saved. */
    | {
        readonly kind: 'granted';
        readonly reservation: ReservationId;
        readonly chain: Chain;
        readonly reply: GrantedReply;
      };
  /** Whether the grant still withholds capacity in its buckets, because the sidecar may not have used it yet. */
  isWithheld: boolean;
  /** The deadline for waiting on the hub. Set while the cluster's chunk has insufficient units. */
  drawsUntilMs?: number | undefined;
};

/** How long the request has been held waiting for capacity. */
export function heldMsOf({ state }: OpenRequest, nowMs: number): number {
  return state.kind === 'held' ? nowMs - state.held.joinedAtMs : 0;
}

/** The budget reservations of a granted request. Empty once the reservation has expired. */
export function budgetChargesOf(
  { state }: OpenRequest,
  { reservations }: Decider,
): { readonly row: BucketIndex; readonly units: number }[] {
  if (state.kind !== 'granted') return [];
  return [...state.chain.rows]
    .map((row, at) => ({ row, units: reservations.budgetChargeAt(state.reservation, at) }))
    .filter(({ units }) => units > 0);
}

/** How many of a sidecar's calls are running and waiting under one rule. */
export type RequestCount = { readonly running: number; readonly waiting: number };

/**
 * The per-sidecar maximum of open requests plus unacknowledged denials. It is large enough for a full queue plus the
 * running calls.
 */
export const MAX_OPEN_REQUESTS = 2 * MAX_HELD + 16_384;

/** The reserve requests of one sidecar. */
export class ReserveRequests {
  /** The requests that have not ended, by id. */
  readonly open = new Map<number, OpenRequest>();
  /** The denials that the sidecar has not acknowledged, by id. */
  readonly denied = new Map<number, DeniedReply>();

  /**
   * Whether the sidecar has more open requests than a correctly working sidecar could have. Further requests are then
   * ignored.
   */
  get isFull(): boolean {
    return this.open.size + this.denied.size >= MAX_OPEN_REQUESTS;
  }

  /** Granted and waiting requests, by rule. */
  get counts(): ReadonlyMap<string, RequestCount> {
    const counts = new Map<string, RequestCount>();
    for (const { request, state } of this.open.values()) {
      for (const rule of request.rules) {
        const { running, waiting } = counts.get(rule) ?? { running: 0, waiting: 0 };
        const isRunning = state.kind === 'granted';
        counts.set(rule, { running: running + (isRunning ? 1 : 0), waiting: waiting + (isRunning ? 0 : 1) });
      }
    }
    return counts;
  }

  /** Ends the request, and keeps the denial until the sidecar acknowledges it. */
  deny(reply: DeniedReply): void {
    this.open.delete(reply.id);
    this.denied.set(reply.id, reply);
  }

  /** Forgets the request. The sidecar will not send it again. */
  end(id: number): void {
    this.open.delete(id);
    this.denied.delete(id);
  }

  /**
   * Drops the stored denials of requests with an id below `id`. The sidecar has confirmed that those requests have
   * ended.
   */
  forgetBelow(id: number): void {
    for (const denied of this.denied.keys()) if (denied < id) this.denied.delete(denied);
  }
}
