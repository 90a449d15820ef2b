// Identifies the subagent that makes a call. Clients name their subagents in request headers.

import type { Subagent } from '../../core/call/call.ts';
import { RecentTable } from '../../core/runaways/recent-table.ts';
import { cleanId } from './identity.ts';

/**
 * For each client, the headers that name a subagent and its parent. `marker` selects the header that only subagents
 * send, so a request without that header is from a main agent.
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
 * Tracks the subagents that have called through this process. A client sends only the parent's id, so a subagent's
 * depth and session are taken from the parent's earlier calls.
 */
export class SubagentTree {
  readonly #members = new RecentTable<SessionSubagent, string>(REMEMBERED_SUBAGENTS);

  /**
   * Returns the subagent that makes a call, or undefined for a main agent. `named` is the session given in the request.
   * opencode sends the parent's id as the session, in which case the parent's session is used. The headers are
   * unverified, so they apply only within one agent.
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
