// Finds the limits that count the calls of a caller, without scanning all keys.

import { UNKNOWN } from '../call/call.ts';
import { matchesAgent, matchesValue } from '../policy/value/glob.ts';
import type { AgentCaller } from './agent-activity.ts';
import type { ShownLimit } from './shown-limits.ts';
import { namespaceOfPolicy } from './viewer-context.ts';

/** A caller with its agent. */
export type NamedCaller = AgentCaller & { readonly namespace: string; readonly agent: string };

/** The key parts that describe a call. All others describe its caller. */
export const TARGET_KEY_PARTS: readonly string[] = ['tool', 'model', 'upstream'];

/** The limits of one scope whose keys have the same caller parts, by the values of those parts. */
type Keys = { readonly parts: readonly string[]; readonly limits: Map<string, ShownLimit[]> };

export class CallerLimits {
  readonly #byScope = new Map<string, Map<string, Keys>>();
  readonly #scopesIn = new Map<string, readonly string[]>();
  readonly #withSelectors: ReadonlySet<string> | undefined;

  /** See `PageState` for `policiesWithSelectors`. */
  constructor(limits: readonly ShownLimit[], policiesWithSelectors: ReadonlySet<string> | undefined) {
    this.#withSelectors = policiesWithSelectors;
    for (const limit of limits) {
      const { key, policy, scopes = [policy] } = limit.view;
      // `pid` only tells apart the copies of a key, which `scopes` does too.
      const parts = Object.keys(key).filter((part) => !TARGET_KEY_PARTS.includes(part) && part !== 'pid');
      for (const scope of scopes)
        this.#byScope
          .getOrInsert(scope, new Map())
          .getOrInsert(parts.join(), { parts, limits: new Map() })
          .limits.getOrInsert(parts.map((part) => key[part]).join('\n'), [])
          .push(limit);
    }
  }

  /** The keys that can count a call of this caller. A key is omitted if the caller's value of a part is unknown. */
  of(caller: NamedCaller): ShownLimit[] {
    const { namespace: tenant, agent, user, session, pod, keys } = caller;
    const values: Record<string, string | undefined> = { tenant, agent, user, session, pod, ...keys };
    return (caller.scopes ?? this.#scopesOf(tenant))
      .flatMap((scope) => [...(this.#byScope.get(scope)?.values() ?? [])])
      .flatMap(({ parts, limits }) => limits.get(parts.map((part) => values[part]).join('\n')) ?? [])
      .filter((limit) => this.#applies(limit, caller, values));
  }

  #applies(
    { view, namespace }: ShownLimit,
    caller: NamedCaller,
    values: Record<string, string | undefined>,
  ): boolean {
    const { match, key, policy, verifiedUser } = view;
    // A selector is known to match only if the sidecar says so, or the key names both the agent and its namespace.
    const hasCounted = key.agent !== undefined && namespace !== undefined;
    if (caller.scopes === undefined && this.#withSelectors?.has(policy) && !hasCounted) return false;
    const isPerUser = (key.user ?? key.session) !== undefined;
    const { isVerified = verifiedUser !== undefined } = caller;
    return (
      (!isPerUser || verifiedUser === (isVerified ? caller.user : undefined)) &&
      matchesAgent(match.agents, caller) &&
      Object.entries(match.keys ?? {}).every(([part, globs]) =>
        globs.some((glob) => key[part] !== undefined || matchesValue(glob, values[part] ?? UNKNOWN)),
      )
    );
  }

  #scopesOf(namespace: string): readonly string[] {
    return this.#scopesIn.getOrInsertComputed(namespace, () =>
      [...this.#byScope.keys()].filter((policy) => (namespaceOfPolicy(policy) ?? namespace) === namespace),
    );
  }
}
