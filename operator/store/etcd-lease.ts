// An etcd lease and its keepalives. etcd counts the TTL from when it *received* the last keepalive. This file counts
// from when the keepalive was sent, so the holder always considers the lease expired before etcd does.

import type { CallOptions } from '@grpc/grpc-js';
import type { ILeaseKeepAliveResponse } from 'etcd3';
import { type Clock, type ClockReading, readClock, type Timer } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { CallTerms, EtcdClient } from './etcd-client.ts';
import type { EtcdConnection } from './etcd-connection.ts';
import type { StoreLease } from './store.ts';

/** Keepalives sent in one TTL. */
const KEEPALIVES = 5;

/** The maximum call duration, regardless of the lease TTL. */
const DEADLINE_MS = 4_000;

/** The safety margin for clock drift and late timers. */
const CLOCK_ERROR = 2e-3;
const MARGIN_MS = 50;

/** The grant or an acknowledged keepalive: when it was sent, and the TTL that etcd returned. */
type Renewal = { readonly sentAt: ClockReading; readonly ttlMs: number };

/** The dependencies of a lease. */
export type LeaseOptions = { readonly client: Pick<EtcdClient, 'call'>; readonly clock: Clock };

/**
 * Grants a lease. It lasts until `revoke` or `abandon`, or until etcd reports that it no longer exists, in which case
 * `lost` is called.
 */
export async function grantLease(options: LeaseOptions, ttlMs: number, lost: () => void): Promise<EtcdLease> {
  const sentAt = readClock(options.clock);
  // A retry may grant a second lease, which is never used and expires.
  const granted = await options.client.call(within(ttlMs), (etcd, call) =>
    etcd.leases.leaseGrant({ TTL: Math.ceil(ttlMs / 1_000) }, call),
  );
  return new EtcdLease(options, granted.ID, { sentAt, ttlMs: Number(granted.TTL) * 1_000 }, lost);
}

/** An etcd lease with keepalives: see `grantLease`. */
export class EtcdLease implements StoreLease {
  readonly id: string;
  readonly #options: LeaseOptions;
  readonly #lost: () => void;
  #timer: Timer | undefined;
  /** The last successful renewal; undefined once the lease has ended. */
  #renewal: Renewal | undefined;

  constructor(options: LeaseOptions, id: string, renewal: Renewal, lost: () => void) {
    this.#options = options;
    this.id = id;
    this.#lost = lost;
    this.#renewal = renewal;
    this.#renewSoon(renewal.ttlMs);
  }

  get safeUntilMs(): number {
    if (this.#renewal === undefined) return 0;
    const { sentAt, ttlMs } = this.#renewal;
    const { nowMs, wallMs } = readClock(this.#options.clock);
    // Monotonic time stops while the machine sleeps, but the TTL in etcd keeps running.
    const sleptMs = Math.max(0, wallMs - sentAt.wallMs - (nowMs - sentAt.nowMs));
    return Math.floor(sentAt.nowMs + ttlMs * (1 - CLOCK_ERROR) - MARGIN_MS - sleptMs);
  }

  async revoke(): Promise<void> {
    this.abandon();
    await this.#options.client
      .call(within(DEADLINE_MS), (etcd, call) => etcd.leases.leaseRevoke({ ID: this.id }, call))
      .catch(ignoreNotFound);
  }

  /** Sends no more keepalives. */
  abandon(): void {
    this.#timer?.cancel();
    this.#renewal = undefined;
  }

  /** Keepalives do not wait for earlier responses, which a busy process reads late. */
  #renewSoon(ttlMs: number): void {
    this.#timer = this.#options.clock.after(ttlMs / KEEPALIVES, () => {
      this.#renewSoon(ttlMs);
      void this.#renew(ttlMs);
    });
  }

  /** Sends a keepalive. If it gets no response, nothing changes: the lease is lost only when etcd reports that. */
  async #renew(ttlMs: number): Promise<void> {
    const renewal = await this.#options.client
      .call(within(ttlMs / 2), (etcd, call) => this.#keepAlive(etcd, call))
      .catch(() => undefined);
    if (renewal === undefined || this.#renewal === undefined) return;
    if (renewal.ttlMs <= 0) {
      this.abandon();
      this.#lost();
    } else if (renewal.sentAt.nowMs > this.#renewal.sentAt.nowMs) this.#renewal = renewal;
  }

  /** Sends one keepalive on a new stream, which avoids having to detect stalled streams. */
  async #keepAlive(etcd: EtcdConnection, call: CallOptions): Promise<Renewal> {
    const stream = await etcd.leases.leaseKeepAlive(call);
    const sentAt = readClock(this.#options.clock);
    const response = await new Promise<ILeaseKeepAliveResponse>((resolve, reject) => {
      stream.on('data', resolve);
      stream.on('error', reject);
      stream.on('end', () => reject(new Error('no response to the lease keepalive')));
      stream.write({ ID: this.id });
      stream.end();
    });
    return { sentAt, ttlMs: Number(response.TTL) * 1_000 };
  }
}

function within(ms: number): CallTerms {
  return { deadlineMs: Math.min(ms, DEADLINE_MS), isRepeatable: true };
}

function ignoreNotFound(error: unknown): void {
  if (!(error instanceof Problem && error.code === 'NOT_FOUND')) throw error;
}
