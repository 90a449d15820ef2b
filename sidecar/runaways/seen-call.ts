// A model call as the rules for runaways see it: hashes of who calls, and of what its client says of subagents.

import type { Call } from '../../core/call.ts';
import { hashString, mix } from '../../core/hash-string.ts';
import type { Lineage, SeenCall } from '../../core/runaway/runaway-rules.ts';
import { type Fields, fieldValue } from '../http1/fields.ts';
import type { ReadTurn } from '../protocol/turns/turn-reader.ts';

/** The headers by which a client names a subagent and the agent that began it. A request without `marker` is of a main agent. */
const SUBAGENT_HEADERS: readonly {
  agent: string;
  parent: string;
  marker: 'agent' | 'parent';
  family?: string;
}[] = [
  { agent: 'x-claude-code-agent-id', parent: 'x-claude-code-parent-agent-id', marker: 'agent' },
  { agent: 'thread-id', parent: 'x-codex-parent-thread-id', marker: 'parent' },
  // Each of its subagents has a session of its own.
  {
    agent: 'x-opencode-session-id',
    parent: 'x-opencode-parent-session-id',
    marker: 'parent',
    family: 'x-opencode-parent-session-id',
  },
];

/** `fields`: the headers of its request. What they claim groups calls below an agent and a user, never across them. */
export function toSeenCall(call: Call, fields: Fields, turn: ReadTurn | undefined): SeenCall {
  const lineage = lineageOf(call, fields);
  const caller = lineage?.agent ?? hashOfSession(call, call.session);
  return {
    conversation: mix(caller, turn?.opening ?? 0),
    target: hashString(`${call.upstream}\n${call.model}`),
    // Not the object that was read, which holds the body.
    turn: turn && { length: turn.length, news: turn.news },
    lineage,
  };
}

function lineageOf(call: Call, fields: Fields): Lineage | undefined {
  const names = SUBAGENT_HEADERS.find((each) => fieldValue(fields, each[each.marker]) !== undefined);
  if (names === undefined) return undefined;
  const family = hashOfSession(call, (names.family && fieldValue(fields, names.family)) ?? call.session);
  const hashOf = (name: string): number => mix(family, hashString(fieldValue(fields, name) ?? ''));
  return { family, agent: hashOf(names.agent), parent: hashOf(names.parent) };
}

function hashOfSession({ tenant, agent, user }: Call, session: string): number {
  return hashString(`${tenant}\n${agent}\n${user}\n${session}`) | 0;
}
