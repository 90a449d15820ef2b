// Which agents a sidecar governs. Each name has its own buckets, so a caller with unlimited names would have unlimited
// quota. Names are therefore listed, or their number is bounded.

/** The most unlisted names that one process accepts in its lifetime. */
export const MAX_UNLISTED_AGENTS = 256;

const UNLISTED = 'This agent is not governed here; name further agents with --agents.';
const FULL = `This sidecar governs ${MAX_UNLISTED_AGENTS} agents already; list the names that may call with --agents.`;

/** The agents of one sidecar: the listed ones, or else the first ones that call. */
export class AgentRoster {
  readonly #listed: ReadonlySet<string> | undefined;
  readonly #taken = new Set<string>();

  /** `listed`: the only names that are governed; undefined = any, up to MAX_UNLISTED_AGENTS. */
  constructor(listed: ReadonlySet<string> | undefined) {
    this.#listed = listed;
  }

  /** Why this name may not call, as a sentence for the caller; undefined if it may. It does not register the name. */
  problemOf(agent: string): string | undefined {
    if (this.#listed !== undefined) return this.#listed.has(agent) ? undefined : UNLISTED;
    return this.#taken.has(agent) || this.#taken.size < MAX_UNLISTED_AGENTS ? undefined : FULL;
  }

  /** Registers the name of a calling agent. Call it only for a name without a problem. */
  take(agent: string): void {
    if (this.#listed === undefined) this.#taken.add(agent);
  }
}
