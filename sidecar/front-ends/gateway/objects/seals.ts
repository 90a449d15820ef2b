// Provides the secret with which a gateway's replicas seal ids.

import type { Clock } from '../../../../lib/runtime/clock.ts';
import { toProblem } from '../../../../lib/runtime/problem.ts';
import { IdSeal } from './id-seal.ts';
import type { OwnerStore } from './owner-store.ts';
import { SealedIds } from './sealed-ids.ts';

/** After a failure, calls do not wait for the store again for this long. */
const RETRY_MS = 5_000;

export type SealsParts = {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Whether the ids of new objects are sealed. */
  readonly maySeal: boolean;
  /** Receives a line for the operator. */
  say(sentence: string): void;
};

export class Seals {
  readonly #store: Pick<OwnerStore, 'secret'>;
  readonly #parts: SealsParts;
  #seal: Promise<IdSeal> | undefined;
  #failedMs: number | undefined;
  #hasWarned = false;

  constructor(store: Pick<OwnerStore, 'secret'>, parts: SealsParts) {
    this.#store = store;
    this.#parts = parts;
  }

  /** Fetches the secret early, so that a later outage of the store does not matter. A failure is retried by `idsOf`. */
  async prepare(): Promise<void> {
    await this.#load().catch(() => {
      this.#seal = undefined;
    });
  }

  /**
   * Starts the ids of one request. Resolves to undefined if the secret is unavailable, and the request does not need it.
   * @throws Problem (as a rejection) instead, if the request has sealed ids, or new ids must be sealed.
   */
  async idsOf(user: string, hasSealed: boolean): Promise<SealedIds | undefined> {
    try {
      return new SealedIds(await this.#load(), user, this.#parts.maySeal);
    } catch (error) {
      if (!hasSealed && !this.#parts.maySeal) return undefined;
      if (!this.#hasWarned)
        this.#parts.say(
          `warning: failed to load the gateway's secret, so calls that create or use a response or an MCP session are denied: ${toProblem(error).message}`,
        );
      this.#hasWarned = true;
      throw error;
    }
  }

  #load(): Promise<IdSeal> {
    const { clock } = this.#parts;
    if (this.#failedMs !== undefined && clock.nowMs() - this.#failedMs >= RETRY_MS) this.#seal = undefined;
    if (this.#seal !== undefined) return this.#seal;
    this.#failedMs = undefined;
    this.#seal = this.#store.secret().then(
      (secret) => new IdSeal(secret),
      (error: unknown) => {
        this.#failedMs = clock.nowMs();
        throw error;
      },
    );
    return this.#seal;
  }
}
