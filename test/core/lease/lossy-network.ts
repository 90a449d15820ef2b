// A deterministic network in virtual time that drops, duplicates, delays and reorders messages.

import type { Choices } from '../../../scripts/corpus/random.ts';

/** Fault rates per thousand messages. */
export type Faults = { readonly lost: number; readonly doubled: number; readonly late: number };

type Message = { readonly atMs: number; readonly deliver: () => void };

/** Delivers messages after 1 to 20 ms, late ones after up to 3 s. */
export class LossyNetwork {
  readonly #choices: Choices;
  readonly #faults: Faults;
  #messages: Message[] = [];

  constructor(choices: Choices, faults: Faults) {
    this.#choices = choices;
    this.#faults = faults;
  }

  /** Schedules delivery of a message sent at `nowMs`. */
  send(nowMs: number, deliver: () => void): void {
    if (this.#happens(this.#faults.lost)) return;
    this.#post(nowMs, deliver);
    if (this.#happens(this.#faults.doubled)) this.#post(nowMs, deliver);
  }

  /** Delivers all messages that are due. */
  run(nowMs: number): void {
    const due = this.#messages.filter(({ atMs }) => atMs <= nowMs).sort((a, b) => a.atMs - b.atMs);
    this.#messages = this.#messages.filter(({ atMs }) => atMs > nowMs);
    for (const { deliver } of due) deliver();
  }

  #post(nowMs: number, deliver: () => void): void {
    const delayMs = this.#choices.between(1, this.#happens(this.#faults.late) ? 3_000 : 20);
    this.#messages.push({ atMs: nowMs + delayMs, deliver });
  }

  #happens(thousandths: number): boolean {
    return this.#choices.between(1, 1_000) <= thousandths;
  }
}
