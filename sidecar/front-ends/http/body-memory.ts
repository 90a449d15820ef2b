// The sidecar-wide memory budget for request and response bodies. All calls in a sidecar have the same priority, so the
// caller using the least memory is served first, and the caller using the most is evicted first.
//
// Invariant: a waiting request has no memory allocated, and a request with an allocation never waits for more. A
// response may wait for more, but the largest one waits only for claims that can finish independently. So claims cannot
// deadlock.
//
// Idle buffers use only unclaimed memory, so they never make a request wait.

import type { FairnessSubject } from '../../../core/call/subject.ts';
import { collectAbove } from '../../../lib/runtime/spent-buffers.ts';
import { BufferPool } from './buffer-pool.ts';

const MIB = 2 ** 20;

/** Baseline memory for the process and its connections. */
const PROCESS_BYTES = 128 * MIB;

/**
 * Returns the body memory budget for a process with this memory limit. The rest of the memory is left for the process
 * itself, its connections, and bodies that are not yet garbage collected. If there is no memory limit, Node reports 0
 * or a huge number.
 */
export function budgetBytesOf(limitBytes: number, maxBodyBytes: number): number {
  if (limitBytes === 0 || limitBytes > 2 ** 50) return Math.max(512 * MIB, 8 * maxBodyBytes);
  return Math.max(16 * MIB, Math.floor((limitBytes - PROCESS_BYTES) * (2 / 3)));
}

/**
 * No claim is charged more than this fraction of the budget. That way a body of any allowed size fits, and still leaves
 * room for small bodies.
 */
const LARGEST_SHARE = 3 / 4;

/** At a gateway, a party's further requests wait once its busy claims would exceed this fraction of the budget. */
const PARTY_SHARE = 1 / 2;

/** Waiting claims may together buffer this fraction of the budget, on top of the budget itself. */
const WAITING_SHARE = 1 / 8;

/** Claims in the `deciding` state cannot be evicted while they together use at most this fraction of the budget. */
const DECIDING_SHARE = 1 / 8;

/** Reading a body of this size takes about as long as a full garbage collection. */
const HUGE_CLAIM_BYTES = 16 * MIB;

/**
 * The state of a claim.
 * - busy: the body is being read, decided or sent. It cannot be evicted.
 * - deciding: a small body's call has just begun to wait. It can be evicted only in a flood of such calls.
 * - held: the call is held. It can be evicted in favor of a caller that uses less memory.
 * - spare: the body is kept only in case it is needed again. It can be evicted in favor of any other claim.
 */
export type ClaimState = 'busy' | 'deciding' | 'held' | 'spare';

export interface Claimant {
  /** Identifies the caller, for fair sharing. Called only when memory is scarce. */
  subject(): FairnessSubject;
  /** Called when the claim is evicted, either because its memory is needed or because it may not wait. */
  evicted(): void;
  /** Called every second while any claim is waiting for memory. */
  onPressure?(): void;
}

/**
 * A claim on memory. It is opaque outside `BodyMemory`. Its fields are cleared on release, because a Set's old hash
 * tables still reference the claim after a resize.
 */
export type Claim = {
  claimant: Claimant | undefined;
  subject?: FairnessSubject;
  state: ClaimState | 'waiting';
  /** The bytes granted. While the claim is waiting, the bytes requested. */
  bytes: number;
  bufferedBytes: number;
  granted?: (() => void) | undefined;
};

type MemoryOptions = { readonly pool?: BufferPool; readonly isGateway?: boolean | undefined };

export class BodyMemory {
  readonly #maxBytes: number;
  /** Both sets are ordered oldest first. */
  readonly #claims = new Set<Claim>();
  readonly #waiting = new Set<Claim>();
  /** The claims for responses, and the resume callbacks of the paused ones. */
  readonly #responses = new Set<Claim>();
  readonly #paused = new Map<Claim, () => void>();
  readonly #pool: BufferPool;
  readonly #partyBytes: number;
  #bytes = 0;
  #isDue = false;
  #isDraining = false;

  constructor(maxBytes: number, { pool = new BufferPool(), isGateway }: MemoryOptions = {}) {
    this.#partyBytes = isGateway ? PARTY_SHARE * maxBytes : Number.POSITIVE_INFINITY;
    this.#maxBytes = maxBytes;
    this.#pool = pool;
  }

  /** Returns a buffer for a body that has a claim. See `BufferPool.acquire`. */
  allocate(length: number): Buffer<ArrayBuffer> {
    return this.#pool.acquire(length);
  }

  /** Keeps a buffer for a later body, if the budget has room. See `BufferPool.release`. */
  recycle(buffer: Buffer<ArrayBuffer>): void {
    this.#pool.release(buffer);
    this.#pool.shrinkTo(this.#maxBytes - this.#bytes);
  }

  /** Counts bytes that are in memory already. If the budget is exceeded, claims are evicted before more is read. */
  count(claimant: Claimant, state: ClaimState, bytes: number): Claim {
    const claim = { claimant, state, bytes: this.#capped(bytes), bufferedBytes: 0 };
    this.#addClaim(claim);
    return claim;
  }

  /**
   * Reserves bytes that are not yet in memory. Returns undefined if they do not fit now, even after evicting spare
   * claims.
   */
  reserve(claimant: Claimant, bytes: number, instead?: Claim): Claim | undefined {
    const moreBytes = this.#capped(bytes) - (instead?.bytes ?? 0);
    if (instead === undefined && this.#mustWait({ claimant, state: 'waiting', bytes, bufferedBytes: 0 }))
      return undefined;
    if (moreBytes > 0 && !this.#evictSpare(moreBytes, instead)) return undefined;
    this.release(instead);
    this.#collectBefore(moreBytes);
    return this.count(claimant, instead?.state === 'held' ? 'held' : 'busy', bytes);
  }

  /**
   * Like `reserve`, but waits until the memory is available. The wait ends when `granted` is called, or when the claim
   * is evicted or released.
   */
  wait(claimant: Claimant, bytes: number, bufferedBytes: number, granted: () => void): Claim {
    const claim: Claim = { claimant, state: 'waiting', bytes: this.#capped(bytes), bufferedBytes, granted };
    this.#waiting.add(claim);
    this.#balanceSoon();
    return claim;
  }

  /**
   * Counts a response at its peak size, so that the largest response keeps its priority. The claim is never evicted.
   */
  countResponse(claimant: Claimant, bytes: number, claim = this.count(claimant, 'busy', 0)): Claim {
    this.#responses.add(claim);
    // A response grows in small steps, each of which leaves garbage.
    const roundDown = (size: number): number => size - (size % HUGE_CLAIM_BYTES);
    this.#collectBefore(roundDown(this.#capped(bytes)) - roundDown(claim.bytes));
    this.#bytes -= claim.bytes;
    claim.bytes = Math.max(claim.bytes, this.#capped(bytes));
    this.#addClaim(claim);
    return claim;
  }

  /** Whether more of a response may be read. If not, `resume` is called when it is time to check again. */
  mayGrow(response: Claim, resume: () => void): boolean {
    const mayGrow = this.#bytes <= this.#maxBytes / 2 || this.#growing().has(response);
    if (!mayGrow) this.#paused.set(response, resume);
    return mayGrow;
  }

  /** Releases a claim. Idempotent. */
  release(claim: Claim | undefined): void {
    if (claim === undefined) return;
    this.#responses.delete(claim);
    this.#paused.delete(claim);
    if (this.#claims.delete(claim)) this.#bytes -= claim.bytes;
    else this.#waiting.delete(claim);
    claim.claimant = undefined;
    claim.granted = undefined;
    this.#balanceSoon();
  }

  /** Performs periodic maintenance. Call it every second. */
  tick(): void {
    this.#pool.tick();
    if (this.#isUnderPressure) for (const claimant of claimantsOf(this.#claims)) claimant?.onPressure?.();
  }

  /** Evicts all waiting claims at shutdown. Later claims do not wait. */
  drain(): void {
    this.#isDraining = true;
    this.#balanceSoon();
  }

  get #isUnderPressure(): boolean {
    return this.#waiting.size + this.#paused.size > 0;
  }

  /**
   * Returns the responses that may keep growing. Responses share half of the budget. Above that, only the largest may
   * grow, so that it finishes and frees memory. The others are paused, with no time limit.
   */
  #growing(): ReadonlySet<Claim> {
    const responses = [...this.#responses];
    const fits = this.#evictSpare(0);
    if (fits && sumOf(responses) <= this.#maxBytes / 2) return this.#responses;
    const mustWait = !fits && claimantsOf(this.#claimsInState('busy')).size > claimantsOf(responses).size;
    return new Set(mustWait ? [] : responses.sort((a, b) => b.bytes - a.bytes).slice(0, 1));
  }

  #capped(bytes: number): number {
    return Math.min(bytes, Math.floor(LARGEST_SHARE * this.#maxBytes));
  }

  /**
   * Forces a garbage collection if needed. Released claims leave buffers behind as garbage, and V8 is unaware of how
   * close those buffers bring the process to its memory limit.
   */
  #collectBefore(moreBytes: number): void {
    if (moreBytes >= HUGE_CLAIM_BYTES) collectAbove(PROCESS_BYTES + this.#maxBytes - moreBytes);
  }

  #addClaim(claim: Claim): void {
    this.#claims.add(claim);
    this.#bytes += claim.bytes;
    this.#pool.shrinkTo(this.#maxBytes - this.#bytes);
    this.#balanceSoon();
  }

  /** Deferred, because the governor may be waking the very call that must be evicted. */
  #balanceSoon(): void {
    if (this.#isDue || (!this.#isUnderPressure && this.#bytes <= this.#maxBytes)) return;
    this.#isDue = true;
    queueMicrotask(() => {
      try {
        this.#balance();
      } finally {
        this.#isDue = false;
      }
      const growing = this.#paused.size > 0 ? this.#growing() : this.#responses;
      for (const [response, resume] of [...this.#paused]) {
        if (!growing.has(response) || !this.#paused.delete(response)) continue;
        this.#collectBefore(response.bytes);
        resume();
      }
    });
  }

  #balance(): void {
    this.#makeRoom(undefined);
    while (this.#waiting.size > 0) {
      const next = this.#choose(this.#withinShare([...this.#waiting]), 'least');
      if (next !== undefined && this.#makeRoom(next)) this.#grant(next);
      else if (!this.#isDraining && !this.#isQueueFull()) return;
      else this.#evict(this.#choose([...this.#waiting], 'most'));
    }
  }

  /** A new claim waits if it exceeds its party's share, or if it would overtake a claim that does not. */
  #mustWait(claim: Claim): boolean {
    if (this.#waiting.size === 0 && this.#bytes + claim.bytes <= this.#partyBytes) return false;
    return this.#withinShare([...this.#waiting, claim])[0] !== claim;
  }

  /** Busy claims cannot be evicted, so one party's slow calls could otherwise keep all others waiting. */
  #withinShare(candidates: readonly Claim[]): readonly Claim[] {
    if (this.#partyBytes >= this.#maxBytes) return candidates;
    const partyOf = (claim: Claim) => subjectOfClaim(claim)?.party;
    const busy = Map.groupBy(this.#claimsInState('busy'), partyOf);
    const sums = new Map(Array.from(busy, ([party, claims]) => [party, sumOf(claims)]));
    return candidates.filter((claim) => {
      const usedBytes = sums.get(partyOf(claim)) ?? 0;
      return usedBytes === 0 || usedBytes + claim.bytes <= this.#partyBytes;
    });
  }

  #isQueueFull(): boolean {
    const bufferedBytes = [...this.#waiting].reduce((sum, claim) => sum + claim.bufferedBytes, 0);
    return bufferedBytes > WAITING_SHARE * this.#maxBytes;
  }

  #grant(claim: Claim): void {
    const { granted } = claim;
    this.#waiting.delete(claim);
    claim.state = 'busy';
    claim.granted = undefined;
    this.#addClaim(claim);
    this.#collectBefore(claim.bytes);
    granted?.();
  }

  /**
   * Evicts claims to make room for `next`, and returns true if it then fits. Spare claims are evicted first. Held
   * claims follow, but only if their caller uses more memory than the caller of `next` would.
   */
  #makeRoom(next: Claim | undefined): boolean {
    if (next !== undefined && sumOf(this.#claimsInState('busy')) + next.bytes > this.#maxBytes) return false;
    while (!this.#evictSpare(next?.bytes ?? 0)) {
      const held = this.#evictable();
      const heaviest = this.#choose(next === undefined ? held : [...held, next], 'most');
      if (heaviest === next) return false;
      this.#evict(heaviest);
    }
    return next === undefined || this.#waiting.has(next);
  }

  /**
   * Evicts spare claims to make room for these bytes. If evicting all of them would not be enough, it evicts none and
   * returns false.
   */
  #evictSpare(bytes: number, except?: Claim): boolean {
    if (this.#bytes + bytes <= this.#maxBytes) return true;
    const spare = (): Claim[] => this.#claimsInState('spare').filter((claim) => claim !== except);
    const mayFit = this.#bytes + bytes - sumOf(spare()) <= this.#maxBytes;
    while (mayFit && this.#bytes + bytes > this.#maxBytes) this.#evict(this.#choose(spare(), 'most'));
    return mayFit;
  }

  /** Returns the claims of undecided calls that may be evicted. */
  #evictable(): Claim[] {
    const [held, deciding] = [this.#claimsInState('held'), this.#claimsInState('deciding')];
    return sumOf(deciding) > DECIDING_SHARE * this.#maxBytes ? [...held, ...deciding] : held;
  }

  #claimsInState(state: ClaimState): Claim[] {
    return [...this.#claims].filter((claim) => claim.state === state);
  }

  #evict(claim: Claim | undefined): void {
    const claimant = claim?.claimant;
    this.release(claim);
    claimant?.evicted();
  }

  /**
   * Selects a claim by memory usage. It picks the party that uses the least or the most, then a user within that party,
   * then a session, then a claim. Ties go to the oldest for `least` and to the newest for `most`. A candidate's
   * requested bytes count as used. For `most`, the requested bytes of the other candidates count too.
   */
  #choose(candidates: readonly Claim[], wanted: 'least' | 'most'): Claim | undefined {
    const best = (among: readonly Claim[], weigh: (claim: Claim) => number): Claim =>
      among.reduce((a, b) => (weigh(b) >= weigh(a) === (wanted === 'most') ? b : a));
    if (candidates.length <= 1) return candidates[0];
    const extraBytesOf = (claim: Claim): number => (wanted === 'least' ? claim.bytes : 0);
    let left = candidates;
    let rivals = [...new Set([...this.#claims, ...(wanted === 'most' ? candidates : [])])];
    for (const level of ['party', 'user', 'session'] as const) {
      const nameOf = (claim: Claim) => subjectOfClaim(claim)?.[level];
      const sums = new Map<string | undefined, number>();
      for (const claim of rivals) sums.set(nameOf(claim), (sums.get(nameOf(claim)) ?? 0) + claim.bytes);
      const name = nameOf(best(left, (claim) => (sums.get(nameOf(claim)) ?? 0) + extraBytesOf(claim)));
      left = left.filter((claim) => nameOf(claim) === name);
      rivals = rivals.filter((claim) => nameOf(claim) === name);
    }
    // A session's new request does not evict its own older ones.
    const waiting = left.filter(({ state }) => state === 'waiting');
    return best(waiting.length > 0 ? waiting : left, ({ bytes }) => bytes);
  }
}

function sumOf(claims: readonly Claim[]): number {
  return claims.reduce((sum, { bytes }) => sum + bytes, 0);
}

function claimantsOf(claims: Iterable<Claim>): Set<Claim['claimant']> {
  return new Set(Array.from(claims, ({ claimant }) => claimant));
}

function subjectOfClaim(claim: Claim): FairnessSubject | undefined {
  if (claim.subject === undefined && claim.claimant !== undefined) claim.subject = claim.claimant.subject();
  return claim.subject;
}
