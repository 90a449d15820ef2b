// The agents that a sidecar governs. Each agent name has its own buckets, so a caller with unlimited names would have
// unlimited quota. Names must therefore either come from a list, or be limited in number. Idle names are never evicted,
// because a caller could then keep registering new ones.

import { BoundedMap } from '../../core/common/bounded-map.ts';
import { SharedCapacity } from '../../core/common/caller-share.ts';
import type { PoolClaim } from './pool-claim.ts';

/** Maximum number of unlisted names that one process accepts in its lifetime. */
export const MAX_UNLISTED_AGENTS = 256;

/** Verified names may be evicted, because each request registers its name again. */
const MAX_VERIFIED_AGENTS = 8_192;

const UNLISTED = 'This sidecar does not govern this agent; add it with --agents.';
const FULL = `This sidecar already governs the maximum of ${MAX_UNLISTED_AGENTS} agents; list the allowed agent names with --agents.`;
const SHARE_USED =
  'You have reached your maximum number of agent names on this gateway: reuse an existing name, or ask the administrator to list the names with --agents.';

/**
 * The agents that one sidecar accepts. If it has a list, it accepts the listed agents. Otherwise it accepts the first
 * agents that call.
 */
export class AgentRoster {
  readonly #listed: ReadonlySet<string> | undefined;
  readonly #claim: PoolClaim | undefined;
  readonly #registered = new Set<string>();
  readonly #verified = new BoundedMap<true>(MAX_VERIFIED_AGENTS);
  readonly #names = new SharedCapacity(MAX_UNLISTED_AGENTS);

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
    return !this.#isNew(agent) || this.#names.used < MAX_UNLISTED_AGENTS ? undefined : FULL;
  }

  /** Registers the name of a calling agent. Call it only if `problemOf` accepted the name. */
  register(agent: string): void {
    if (this.#isNew(agent)) this.#add(agent, undefined);
  }

  /**
   * Registers a name to the gateway caller who uses it first. Returns an error message instead if that member's quota of
   * names is exhausted. Does not repeat the checks of `problemOf`.
   */
  registerFor(member: string, agent: string): string | undefined {
    if (!this.#isNew(agent) || this.problemOf(agent) !== undefined) return undefined;
    if (this.#names.shareOf(member).free === 0) return SHARE_USED;
    this.#add(agent, member);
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

  #add(agent: string, member: string | undefined): void {
    this.#registered.add(agent);
    this.#names.shareOf(member).acquire(1);
  }
}
