// The history of a messages request.

import { type Json, mapOf, mapsOf, textOf } from '../../json/json.ts';
import type { Piece, TurnDialect } from '../../turns/turn-dialect.ts';

export const turns: TurnDialect = {
  piecesOf: ({ role, content }) => {
    const blocks = typeof content === 'string' ? [{ type: 'text', text: content }] : mapsOf(content);
    return role === 'assistant'
      ? [{ kind: 'answer' }, ...blocks.filter(({ type }) => type === 'tool_use').map(toCall)]
      : blocks.map((block) => ofCaller(block, role === 'user'));
  },
  note: { kind: 'added', toItem: (content) => ({ role: 'user', content }) },
  // Thinking is signed with what stood before it, and later requests lack the note. A tool of the provider that waits for results takes
  // nothing but them.
  barsNote: ({ thinking, messages }) =>
    (mapOf(thinking).type ?? 'disabled') !== 'disabled' ||
    mapsOf(messages).some(({ content }) =>
      mapsOf(content).some(({ type }) => type === 'server_tool_use' || textOf(type).endsWith('thinking')),
    ),
};

function toCall({ id, name, input }: Json): Piece {
  return { kind: 'call', id: textOf(id), tool: textOf(name), args: input };
}

function ofCaller(block: Json, isOfUser: boolean): Piece {
  const { type, tool_use_id: id, content, is_error: isError } = block;
  return type === 'tool_result'
    ? { kind: 'result', id: textOf(id), content, isFailure: isError === true }
    : { kind: 'message', content: block, isOfUser };
}
