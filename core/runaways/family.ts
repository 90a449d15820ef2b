// The "explosion" rule: detects an agent, or its subagents, starting an ever-growing number of agents.

export const EXPLOSION_WINDOW_MS = 600_000;

/**
 * The rule triggers when subagents start this many agents in one window. Five workers with one helper each stay below
 * the threshold.
 */
const NESTED_AGENTS = 8;
/** The rule also triggers when this many agents in total are started in one window. */
const ALL_AGENTS = 40;

/** A detected explosion. `agents` is the number of agents started, and `isNested` is true if subagents started them. */
export type Explosion = { readonly agents: number; readonly isNested: boolean };

/** The subagents that one session has started recently. */
export class Family {
  /** The last explosion that caused its agents to be held rather than stopped. `untilMs` is when the hold ends. */
  held: (Explosion & { readonly untilMs: number; isNotified: boolean }) | undefined;
  #allMs: number[] = [];
  #nestedMs: number[] = [];

  /** Counts a new subagent. After an explosion the count resets to 0. */
  begin(isNested: boolean, nowMs: number): Explosion | undefined {
    const isRecent = (atMs: number): boolean => nowMs - atMs <= EXPLOSION_WINDOW_MS;
    this.#allMs = this.#allMs.filter(isRecent).concat(nowMs);
    if (isNested) this.#nestedMs = this.#nestedMs.filter(isRecent).concat(nowMs);
    const areNested = this.#nestedMs.length >= NESTED_AGENTS;
    if (!areNested && this.#allMs.length < ALL_AGENTS) return undefined;
    this.#allMs = [];
    this.#nestedMs = [];
    return { agents: areNested ? NESTED_AGENTS : ALL_AGENTS, isNested: areNested };
  }
}
