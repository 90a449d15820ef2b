// The agents that a sidecar governs. Each agent name has its own buckets, so a caller with unlimited names would have
// unlimited quota. Names must therefore either come from a list, or be limited in number. Idle names are never evicted,
// because a caller could then keep registering new ones.

import { BoundedMap } from '../../core/common/bounded-map.ts';
import type { PoolClaim } from './pool-claim.ts';

/** Maximum number of unlisted names that one process accepts in its lifetime. */
export const MAX_UNLISTED_AGENTS = 256;

/** Maximum number of names that one user of a gateway may introduce. They do not count toward MAX_UNLISTED_AGENTS. */
export const MAX_AGENTS_OF_MEMBER = 64;

/**
 * Maximum number of names, and of users, that a gateway remembers. It may evict them, because each request registers
 * its name again, and a caller cannot invent users.
 */
const MAX_REMEMBERED = 8_192;

const UNLISTED = 'This sidecar does not govern this agent; add it with --agents.';
const FULL = `This sidecar already governs the maximum of ${MAX_UNLISTED_AGENTS} agents; list the allowed agent names with --agents.`;
const SHARE_USED =
  'You have reached your maximum number of agent names on this gateway: reuse an existing name, or ask the administrator to list the names with --agents.';

/**
 * The agents that one sidecar accepts. If it has a list, it accepts the listed agents. Otherwise it accepts the first
 * agents that call.
 */
export class AgentRoster {
  /** Called when a name is rejected for lack of room. Set when the sidecar starts. */
  onFull: () => void = () => undefined;
  readonly #listed: ReadonlySet<string> | undefined;
  readonly #claim: PoolClaim | undefined;
  readonly #registered = new Set<string>();
  /** The names that a gateway has accepted. */
  readonly #verified = new BoundedMap<true>(MAX_REMEMBERED);
  readonly #byMember = new BoundedMap<readonly string[]>(MAX_REMEMBERED, (names) => names.length);

  /**
   * `listed` is the set of allowed names. If undefined, any name is allowed, up to MAX_UNLISTED_AGENTS. The agent of
   * `claim` is allowed too.
   */
  constructor(listed: ReadonlySet<string> | undefined, claim?: PoolClaim) {
    this.#claim = claim;
    this.#listed = listed;
  }

  /**
   * Returns a message that explains why this agent may not call, or undefined if it may. Does not register the name.
   */
  problemOf(agent: string): string | undefined {
    if (agent === this.#claim?.names?.agent) return undefined;
    if (this.#listed !== undefined) return this.#listed.has(agent) ? undefined : UNLISTED;
    if (!this.#isNew(agent) || this.#registered.size < MAX_UNLISTED_AGENTS) return undefined;
    this.onFull();
    return FULL;
  }

  /** Registers the name of a calling agent. Call it only if `problemOf` accepted the name. */
  register(agent: string): void {
    if (this.#isNew(agent)) this.#registered.add(agent);
  }

  /**
   * Registers a name to the gateway caller who uses it first. Returns an error message instead if that member's quota of
   * names is exhausted. Other members' names never count toward it. Does not repeat the checks of `problemOf`.
   */
  registerFor(member: string, agent: string): string | undefined {
    if (!this.#isNew(agent)) return undefined;
    const own = this.#byMember.get(member) ?? [];
    if (!own.includes(agent)) {
      if (own.length >= MAX_AGENTS_OF_MEMBER) {
        this.onFull();
        return SHARE_USED;
      }
      this.#byMember.setNewest(member, [...own, agent]);
    }
    this.registerVerified(agent);
    return undefined;
  }

  /** Registers the name in a verified token. A caller cannot invent it, so MAX_UNLISTED_AGENTS does not apply. */
  registerVerified(agent: string): void {
    this.#verified.setNewest(agent, true);
  }

  #isNew(agent: string): boolean {
    return (
      this.#listed === undefined && !this.#registered.has(agent) && this.#verified.get(agent) === undefined
    );
  }
}
