// Records what a gateway learns from verified tokens. A token may have been signed on a machine that cannot reach the
// store, by Flyball 0.6, or by another issuer.

import { DAY_MS } from '../../../../core/common/time-units.ts';
import type { CapRecord, KeyRecord } from '../../../../core/gateway/key-record.ts';
import { BUDGET_CLAIM, OWN_ISSUER, toCapRecord, toTokenRecord } from '../../../../core/gateway/own-token.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { Claims } from '../../../identity/claims.ts';
import type { GatewayKeys } from '../../../state/gateway-keys.ts';

/** How long the token of another issuer reserves its agent's name after it was last used. */
const RESERVED_MS = 30 * DAY_MS;

/** The pause before a failed write is repeated, at the token's next use. */
const RETRY_MS = 5_000;

type VerifiedToken = { readonly user: string; readonly claims: Claims; readonly agent?: string | undefined };

type Seen = { readonly cap: CapRecord | undefined; recordAtMs: number };

export class SeenTokens {
  readonly #keys: GatewayKeys;
  readonly #clock: Clock;
  /** A cached token yields the same claims object for every call. */
  readonly #seen = new WeakMap<Claims, Seen>();

  constructor(keys: GatewayKeys, clock: Clock) {
    this.#keys = keys;
    this.#clock = clock;
  }

  /**
   * Records the token in the background, at most once a day. Returns a promise if the call must wait for its user's cap.
   * @throws Problem (as a rejection) if that cap cannot be enforced.
   */
  admit(token: VerifiedToken): Promise<void> | undefined {
    const { user, claims } = token;
    const isOwn = claims.iss === OWN_ISSUER;
    if (!isOwn && token.agent === undefined) return this.#keys.enforceCap(user);
    const seen = this.#seen.getOrInsertComputed(claims, () => ({
      cap: isOwn ? toCapRecord({ ...claims, sub: user }) : undefined,
      recordAtMs: Number.NEGATIVE_INFINITY,
    }));
    if (this.#clock.nowMs() >= seen.recordAtMs) this.#record(this.#recordOf(token), seen);
    return isOwn && seen.cap === undefined && BUDGET_CLAIM in claims
      ? Promise.reject(new Problem('INVALID', `the claim ${BUDGET_CLAIM} is invalid`))
      : this.#keys.enforceCap(user, seen.cap);
  }

  #recordOf({ user, claims, agent }: VerifiedToken): KeyRecord | undefined {
    const own = claims.iss === OWN_ISSUER ? toTokenRecord({ ...claims, sub: user }) : undefined;
    if (own !== undefined || agent === undefined) return own;
    // Round to days, so that the many tokens of one agent yield the same record.
    return {
      kind: 'agent',
      agent,
      expiresMs: Math.ceil(this.#clock.wallMs() / DAY_MS) * DAY_MS + RESERVED_MS,
    };
  }

  #record(record: KeyRecord | undefined, seen: Seen): void {
    const keys = this.#keys;
    seen.recordAtMs = this.#clock.nowMs() + DAY_MS;
    if (record === undefined || (record.kind === 'agent' && keys.index.covers(record))) return;
    // The name is reserved at this replica even while the store is unavailable.
    if (keys.index.hasRoomFor(record)) keys.merge([record]);
    keys.store([record]).catch(() => {
      seen.recordAtMs = this.#clock.nowMs() + RETRY_MS;
    });
  }
}
