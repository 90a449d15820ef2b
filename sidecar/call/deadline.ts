// How long a request may wait inside the sidecar, given its client's timeout.

import type { CallRequest } from './call-request.ts';

/** The longest hold. It also applies if the client's timeout is unknown. */
export const MAX_HOLD_MS = 60_000;

/** A hold may take this fraction of the client's timeout. */
const DEADLINE_SHARE = 0.25;

/** The part of the timeout that is kept for the call itself after a late approval, unless a hold would leave less. */
const LEAST_LEFT_MS = 60_000;

const MAX_PERSON_WAIT_MS = 600_000;

/** The longest wait for a person's approval if the client times out after `patienceMs`. People need minutes. */
export function personWaitBoundMs(patienceMs: number): number {
  const mostMs = Math.min(MAX_PERSON_WAIT_MS, patienceMs * (1 - DEADLINE_SHARE), patienceMs - LEAST_LEFT_MS);
  return Math.max(holdBoundMs(patienceMs), Math.floor(mostMs));
}

/**
 * The longest hold in whole milliseconds if the client times out after `patienceMs`. Pass Infinity if that is unknown.
 */
export function holdBoundMs(patienceMs: number): number {
  return Math.max(0, Math.floor(Math.min(MAX_HOLD_MS, patienceMs * DEADLINE_SHARE)));
}

/** The timeout assumed for an unknown client that announces none. All tested clients wait at least this long. */
export const USUAL_PATIENCE_MS = 20_000;

/**
 * - limit: for room under a limit, or for its owner. The calls keep their reservations.
 * - lookup: for one reply from a store. The calls keep everything.
 * - person, rule: for a person's answer, or for a time to pass. The calls keep nothing.
 */
export type WaitKind = 'limit' | 'lookup' | 'person' | 'rule';

/** How long a client may wait, in all. */
export type WaitBounds = Pick<CallRequest, 'maxHoldMs' | 'patienceMs' | 'personWaitMs'>;

/** How long a rule other than a limit may hold a request that has not waited yet. */
export function longestHoldMs({ maxHoldMs, patienceMs = maxHoldMs }: WaitBounds): number {
  return Math.min(maxHoldMs, patienceMs);
}

/** How long a request that has not waited yet may wait for a person. */
export function longestPersonWaitMs({ maxHoldMs, personWaitMs }: WaitBounds): number {
  return personWaitMs ?? Math.min(maxHoldMs, USUAL_PATIENCE_MS);
}

/**
 * The one account of a request's waits.
 *
 * Invariant: the waits for anything but a person add up to at most `maxHoldMs`. With those for a person, they add up to
 * at most the larger of `maxHoldMs` and `personWaitMs`. Only a reply that is already on its way is awaited beyond that.
 */
export class Deadline {
  readonly #process: { readonly isDraining: boolean };
  #heldMs = 0;
  #personMs = 0;

  /** Nothing is held once the process drains. */
  constructor(process: { readonly isDraining: boolean }) {
    this.#process = process;
  }

  add(waitsFor: WaitKind, ms: number): void {
    if (waitsFor === 'person' || waitsFor === 'lookup') this.#personMs += ms;
    else this.#heldMs += ms;
  }

  /** The time so far that counts against the `maxWait` of limits. */
  get heldMs(): number {
    return this.#heldMs;
  }

  /** What is left of `boundMs`, which is the `maxHoldMs` or the `patienceMs` of these bounds. */
  leftOf(boundMs: number, { personWaitMs = 0 }: WaitBounds): number {
    return this.#left(Math.min(boundMs, Math.max(boundMs, personWaitMs) - this.#personMs));
  }

  /** How long a rule other than a limit may still hold the request. */
  leftForRule(bounds: WaitBounds): number {
    return this.leftOf(longestHoldMs(bounds), bounds);
  }

  /** How long the request may still wait for a person. */
  leftForPerson(bounds: WaitBounds): number {
    return this.#left(longestPersonWaitMs(bounds) - this.#personMs);
  }

  #left(ms: number): number {
    return this.#process.isDraining ? 0 : Math.max(0, ms - this.#heldMs);
  }
}
