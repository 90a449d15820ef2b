// Finds which subagent of a session makes a call, from the headers in which clients name their subagents.

import type { Subagent } from '../../core/call/call.ts';
import { RecentTable } from '../../core/runaways/recent-table.ts';
import { cleanId } from './identity.ts';

/**
 * The headers in which each client names a subagent and its parent. A request without `marker` is from a main agent.
 */
const CLIENTS = [
  { id: 'x-claude-code-agent-id', parent: 'x-claude-code-parent-agent-id', marker: 'id' },
  { id: 'thread-id', parent: 'x-codex-parent-thread-id', marker: 'parent' },
  { id: 'x-opencode-session-id', parent: 'x-opencode-parent-session-id', marker: 'parent' },
] as const;

/** The names of all these headers. */
export const SUBAGENT_HEADERS: readonly string[] = CLIENTS.flatMap(({ id, parent }) => [id, parent]);

/** The minimum number of recent subagents that are remembered. */
export const REMEMBERED_SUBAGENTS = 5_000;

/** The session and subagent that a call belongs to. */
export type SessionSubagent = { readonly session: string; readonly subagent: Subagent };

/**
 * The subagents that have called through one process. A client names only the parent, so depth and session come from
 * the parent's earlier calls.
 */
export class SubagentTree {
  readonly #members = new RecentTable<SessionSubagent, string>(REMEMBERED_SUBAGENTS);

  /**
   * The subagent of a call; undefined for a main agent. `named` is the session in the request. opencode sends the
   * parent's id there, so the parent's session is used. The headers are unverified, so they apply only within one
   * agent.
   */
  memberOf(agent: string, named: string, headers: ReadonlyMap<string, string>): SessionSubagent | undefined {
    const names = CLIENTS.find((each) => headers.get(each[each.marker]));
    if (names === undefined) return undefined;
    const id = cleanId(headers.get(names.id));
    const said = headers.get(names.parent);
    const parent = said ? cleanId(said) : '';
    const isByParent = parent === named && names.id === 'x-opencode-session-id';
    const keyOf = (member: string): string => `${agent}\n${isByParent ? '' : named}\n${member}`;
    const above = parent === id ? undefined : this.#members.get(keyOf(parent));
    const before = this.#members.get(keyOf(id));
    // Claude Code names a parent only if the parent is itself a subagent.
    const least = names.marker === 'id' && parent !== '' ? 2 : 1;
    const depth = Math.max(least, 1 + (above?.subagent.depth ?? 0), before?.subagent.depth ?? 0);
    const session = (above ?? before)?.session ?? named;
    return this.#members.set(keyOf(id), { session, subagent: { id, parent, depth } });
  }
}
