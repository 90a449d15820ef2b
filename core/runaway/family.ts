// The rule "explosion": an agent, or its subagents, begin ever more agents.

export const EXPLOSION_WINDOW_MS = 600_000;

/** Agents in one window that subagents began. Five workers with a helper each are a team. */
const NESTED_AGENTS = 8;
/** Agents in one window, whoever began them. */
const ALL_AGENTS = 40;

/** So many agents were begun; `isNested`: by subagents. */
export type Explosion = { readonly agents: number; readonly isNested: boolean };

/** The subagents that one session has begun lately. */
export class Family {
  /** The last explosion whose agents were not stopped, and until when they are held. */
  held: (Explosion & { readonly untilMs: number; isTold: boolean }) | undefined;
  #allMs: number[] = [];
  #nestedMs: number[] = [];

  /** Counts a new subagent. After an explosion it counts from 0. */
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
