// Which agent of a session makes a call, from the headers by which clients name their subagents.

import type { Subagent } from '../../core/call/call.ts';
import { RecentTable } from '../../core/runaway/recent-table.ts';
import { cleanId } from './identity.ts';

/** The headers by which a client names a subagent and the agent that began it. A request without `marker` is of a main agent. */
const CLIENTS = [
  { id: 'x-claude-code-agent-id', parent: 'x-claude-code-parent-agent-id', marker: 'id' },
  { id: 'thread-id', parent: 'x-codex-parent-thread-id', marker: 'parent' },
  { id: 'x-opencode-session-id', parent: 'x-opencode-parent-session-id', marker: 'parent' },
] as const;

/** All of them. */
export const SUBAGENT_HEADERS: readonly string[] = CLIENTS.flatMap(({ id, parent }) => [id, parent]);

/** Subagents that are remembered at least: those that called last. */
export const REMEMBERED_SUBAGENTS = 5_000;

/** Whose call it is. */
export type Member = { readonly session: string; readonly subagent: Subagent };

/** The subagents that have called through one process. A client names only the parent: the rest is known from the parent's calls. */
export class Families {
  readonly #members = new RecentTable<Member, string>(REMEMBERED_SUBAGENTS);

  /**
   * Undefined for the call of a main agent. `named`: the session that the request names. opencode names the parent there, whose own
   * session it is then. What headers claim holds below one agent, never across agents.
   */
  memberOf(agent: string, named: string, headers: ReadonlyMap<string, string>): Member | undefined {
    const names = CLIENTS.find((each) => headers.get(each[each.marker]));
    if (names === undefined) return undefined;
    const id = cleanId(headers.get(names.id));
    const said = headers.get(names.parent);
    const parent = said ? cleanId(said) : '';
    const isByParent = parent === named && names.id === 'x-opencode-session-id';
    const keyOf = (member: string): string => `${agent}\n${isByParent ? '' : named}\n${member}`;
    const above = parent === id ? undefined : this.#members.get(keyOf(parent));
    const before = this.#members.get(keyOf(id));
    // Claude Code names a parent only where that is a subagent.
    const least = names.marker === 'id' && parent !== '' ? 2 : 1;
    const depth = Math.max(least, 1 + (above?.subagent.depth ?? 0), before?.subagent.depth ?? 0);
    const session = (above ?? before)?.session ?? named;
    return this.#members.set(keyOf(id), { session, subagent: { id, parent, depth } });
  }
}
