// A model call as the runaway rules see it: hashes of the caller and of its client-supplied subagent ids.

import type { Call } from '../../../core/call/call.ts';
import { hashString, mix } from '../../../core/common/hash-string.ts';
import type { HashedCall, Lineage } from '../../../core/runaway/runaway-rules.ts';
import type { ReadTurn } from '../../protocol/turns/turn-reader.ts';

/** Client-supplied ids group calls only within one agent and user, never across them. */
export function toSeenCall(call: Call, turn: ReadTurn | undefined): HashedCall {
  const lineage = lineageOf(call);
  const caller = lineage?.agent ?? hashOfSession(call);
  return {
    conversation: mix(caller, turn?.opening ?? 0),
    target: hashString(`${call.upstream}\n${call.model}`),
    // A copy, because the parsed turn holds the body.
    turn: turn && { length: turn.length, news: turn.news },
    lineage,
  };
}

function lineageOf(call: Call): Lineage | undefined {
  if (call.subagent === undefined) return undefined;
  const family = hashOfSession(call);
  const { id, parent } = call.subagent;
  return { family, agent: mix(family, hashString(id)), parent: mix(family, hashString(parent)) };
}

function hashOfSession({ tenant, agent, user, session }: Call): number {
  return hashString(`${tenant}\n${agent}\n${user}\n${session}`) | 0;
}
