// What an owner knows of the asks of one sidecar, so that each is decided once and ended once, however often it is heard of
// (after RIFL: Lee et al., "Implementing Linearizability at Large Scale and Low Latency", SOSP 2015). Reports are taken in their
// order, so a sidecar that has ended an ask says nothing more of it.

import type { Chain } from '../../chain/chain.ts';
import type { ReservationId } from '../../chain/engine.ts';
import { type HeldCall, MAX_HELD } from '../../queue/hold-queue.ts';
import type { Answer, Ask } from '../protocol/reserve-messages.ts';

export type Grant = Extract<Answer, { kind: 'granted' }>;
type Refused = Extract<Answer, { kind: 'refused' }>;

/** An ask that is not over. */
export type OpenAsk = {
  readonly sidecar: string;
  readonly ask: Ask;
  /** When the owner heard of it first. */
  readonly sinceMs: number;
  /** What became of it so far. */
  state: /** The owner cannot decide yet. */
  /** `notBeforeMs`: to look at it sooner is not worth the time. */
    | { readonly kind: 'early'; readonly notBeforeMs?: number }
    | { readonly kind: 'held'; readonly held: HeldCall }
    /** Reserved; `answer` goes out, or waits until what it spends is saved. */
    | {
        readonly kind: 'granted';
        readonly reservation: ReservationId;
        readonly chain: Chain;
        readonly answer: Grant;
      };
  /** Its buckets hold back what it may not have used yet. */
  isWithheld: boolean;
};

/** How long the ask has been held because it did not fit. */
export function heldMsOf({ state }: OpenAsk, nowMs: number): number {
  return state.kind === 'held' ? nowMs - state.held.joinedAtMs : 0;
}

/** How many of each a sidecar has under one rule. */
export type AskCount = { readonly running: number; readonly waiting: number };

/** Asks of one sidecar that are open at once, and refusals that it may not have heard: a full line, and calls that run. */
export const MAX_ASKS = 2 * MAX_HELD + 16_384;

/** The asks of one sidecar. */
export class ReserveRequests {
  readonly #open = new Map<number, OpenAsk>();
  /** Answers that the sidecar may not have heard. */
  readonly #refused = new Map<number, Refused>();

  /** Asks that are not over. */
  get open(): Iterable<OpenAsk> {
    return this.#open.values();
  }

  /** Has the sidecar so many that it must be broken? Then no more are taken. */
  get isFull(): boolean {
    return this.#open.size + this.#refused.size >= MAX_ASKS;
  }

  /** Calls that go on with what they were granted, and asks that wait, by rule. */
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

  /** How this ask was refused; undefined where it was not, or the sidecar has heard it. */
  denialOf(id: number): Refused | undefined {
    return this.#refused.get(id);
  }

  /** The sidecar has heard how this ask was refused, if it was. */
  forgetDenial(id: number): void {
    this.#refused.delete(id);
  }

  add(open: OpenAsk): void {
    this.#open.set(open.ask.id, open);
  }

  /** The ask is over, and the sidecar is yet to hear of it. */
  refuse(answer: Refused): void {
    this.#open.delete(answer.id);
    this.#refused.set(answer.id, answer);
  }

  /** The sidecar will never speak of this ask again. */
  end(id: number): void {
    this.#open.delete(id);
    this.#refused.delete(id);
  }

  /** The sidecar knows that all of these are over. */
  forgetBelow(id: number): void {
    for (const refused of this.#refused.keys()) if (refused < id) this.#refused.delete(refused);
  }
}
