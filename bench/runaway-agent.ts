// A synthetic agent that records its model calls. Prices are those of a mid-range model with a prompt cache.

/** Dollars for a million tokens. */
const PRICE = { cached: 0.3, added: 3.75, answered: 15 };

/** A tool call with its result, or a plain message if `call` is ''. */
export type Step = { readonly call: string; readonly text: string; readonly isFailure?: boolean };

export type PlayedCall = {
  readonly atMs: number;
  /** The index of the agent. The main agent is 0. */
  readonly agent: number;
  readonly parent: number;
  /** True if the agent has its own conversation and is not a subagent. */
  readonly isPeer: boolean;
  /** The number of calls so far, including this one. A retry after a denial keeps the number of the previous call. */
  readonly turn: number;
  readonly step: Step;
  readonly isRefused: boolean;
  /** True if the agent was already a runaway at this call. */
  readonly isWasted: boolean;
  readonly micros: number;
};

export type AgentPlan = {
  /** The agent's initial context size, in tokens. */
  readonly context: number;
  /** The mean time between the agent's calls, in seconds. */
  readonly gapS: number;
  readonly atMs?: number;
  readonly agent?: number;
  readonly parent?: number;
  readonly isPeer?: boolean;
};

/** A seeded generator of numbers and words. */
export class Dice {
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  between(low: number, high: number): number {
    this.#state = (this.#state + 0x9e3779b9) | 0;
    const mixed = Math.imul(this.#state ^ (this.#state >>> 16), 0x21f0aaad);
    const again = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
    return low + (((again ^ (again >>> 15)) >>> 0) / 2 ** 32) * (high - low);
  }

  word(): string {
    return String.fromCharCode(...Array.from({ length: 8 }, () => this.between(97, 123)));
  }
}

export class PlayedAgent {
  readonly calls: PlayedCall[] = [];
  atMs: number;
  context: number;
  isWasting = false;
  readonly #dice: Dice;
  readonly #plan: AgentPlan;
  #turn = 0;

  constructor(dice: Dice, plan: AgentPlan) {
    this.#dice = dice;
    this.#plan = plan;
    this.atMs = plan.atMs ?? 0;
    this.context = plan.context;
  }

  /** Records a call with `added` new input tokens and `answered` output tokens. */
  call(step: Step, added = 300, answered = 150): this {
    this.#turn += 1;
    this.#note(step, false, this.context * PRICE.cached + added * PRICE.added + answered * PRICE.answered);
    this.context += added + answered;
    return this;
  }

  /** Records a retry of the last call that the provider rejects. */
  refused(): this {
    this.#note(this.calls.at(-1)?.step ?? { call: '', text: 'Go.' }, true, 0);
    return this;
  }

  /** Records calls that each make progress. */
  work(calls: number, added?: number): this {
    const dice = this.#dice;
    return this.repeat(calls, () =>
      this.call({ call: dice.word(), text: dice.word() }, added ?? dice.between(200, 3_000)),
    );
  }

  /** Marks all later calls as wasted. */
  runsAway(): this {
    this.isWasting = true;
    return this;
  }

  repeat(times: number, act: (at: number) => void): this {
    for (let at = 0; at < times; at += 1) act(at);
    return this;
  }

  #note(step: Step, isRefused: boolean, micros: number): void {
    const { gapS, agent = 0, parent = 0, isPeer = false } = this.#plan;
    this.atMs += gapS * this.#dice.between(500, 1_500);
    const { atMs, isWasting: isWasted } = this;
    this.calls.push({ atMs, agent, parent, isPeer, turn: this.#turn, step, isRefused, isWasted, micros });
  }
}
