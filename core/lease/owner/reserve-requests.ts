// The owner's record of one sidecar's reserve requests. Each is decided once and ended once, however often it arrives
// (after RIFL: Lee et al., "Implementing Linearizability at Large Scale and Low Latency", SOSP 2015). Reports are
// applied in order, so a request never arrives again after its end.

import type { Chain } from '../../chain/chain.ts';
import type { ReservationId } from '../../chain/engine.ts';
import { type HeldCall, MAX_HELD } from '../../queue/hold-queue.ts';
import type { Answer, Ask } from '../protocol/reserve-messages.ts';

export type Grant = Extract<Answer, { kind: 'granted' }>;
type Refused = Extract<Answer, { kind: 'refused' }>;

/** A reserve request that has not ended. */
export type OpenAsk = {
  readonly sidecar: string;
  readonly ask: Ask;
  /** When the owner first received it. */
  readonly sinceMs: number;
  state: /** The owner cannot decide yet. */
  /** `notBeforeMs`: checking it again sooner would be wasted work. */
    | { readonly kind: 'early'; readonly notBeforeMs?: number }
    | { readonly kind: 'held'; readonly held: HeldCall }
    /** The units are reserved. `answer` is sent once their use is saved. */
    | {
        readonly kind: 'granted';
        readonly reservation: ReservationId;
        readonly chain: Chain;
        readonly answer: Grant;
      };
  /** The grant still takes room in its buckets, because the sidecar may not have used it yet. */
  isWithheld: boolean;
};

/** How long the request has been held because it did not fit. */
export function heldMsOf({ state }: OpenAsk, nowMs: number): number {
  return state.kind === 'held' ? nowMs - state.held.joinedAtMs : 0;
}

/** The numbers of running and waiting calls that a sidecar has under one rule. */
export type AskCount = { readonly running: number; readonly waiting: number };

/** The most open requests and unacknowledged denials of one sidecar: enough for a full queue and the running calls. */
export const MAX_ASKS = 2 * MAX_HELD + 16_384;

/** The reserve requests of one sidecar. */
export class ReserveRequests {
  readonly #open = new Map<number, OpenAsk>();
  /** Denials that the sidecar may not have received. */
  readonly #refused = new Map<number, Refused>();

  /** The requests that have not ended. */
  get open(): Iterable<OpenAsk> {
    return this.#open.values();
  }

  /** True if the sidecar has so many requests that it must be broken. Further ones are then ignored. */
  get isFull(): boolean {
    return this.#open.size + this.#refused.size >= MAX_ASKS;
  }

  /** Granted and waiting requests, by rule. */
  get counts(): ReadonlyMap<string, AskCount> {
    const counts = new Map<string, AskCount>();
    for (const { ask, state } of this.#open.values()) {
      for (const rule of ask.rules) {
        const { running, waiting } = counts.get(rule) ?? { running: 0, waiting: 0 };
        const isRunning = state.kind === 'granted';
        counts.set(rule, { running: running + (isRunning ? 1 : 0), waiting: waiting + (isRunning ? 0 : 1) });
      }
    }
    return counts;
  }

  find(id: number): OpenAsk | undefined {
    return this.#open.get(id);
  }

  /** The denial of this request; undefined if there is none, or if the sidecar has acknowledged it. */
  denialOf(id: number): Refused | undefined {
    return this.#refused.get(id);
  }

  /** Drops the denial of this request, if any, because the sidecar has received it. */
  forgetDenial(id: number): void {
    this.#refused.delete(id);
  }

  add(open: OpenAsk): void {
    this.#open.set(open.ask.id, open);
  }

  /** Ends the request, and keeps the denial until the sidecar acknowledges it. */
  refuse(answer: Refused): void {
    this.#open.delete(answer.id);
    this.#refused.set(answer.id, answer);
  }

  /** Forgets the request. The sidecar will not send it again. */
  end(id: number): void {
    this.#open.delete(id);
    this.#refused.delete(id);
  }

  /** Drops the denials of all requests below `id`. The sidecar knows that those have ended. */
  forgetBelow(id: number): void {
    for (const refused of this.#refused.keys()) if (refused < id) this.#refused.delete(refused);
  }
}
