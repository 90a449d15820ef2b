// The history of a messages request.

import { KeyTable } from '../../json-keys.ts';
import { type Json, mapsOf, textOf } from '../../tool-calls/json.ts';
import type { Piece, TurnDialect } from '../../turns/turn-dialect.ts';

export const turns: TurnDialect = {
  history: new KeyTable(['messages']),
  piecesOf: ({ role, content }) => {
    const blocks = typeof content === 'string' ? [{ type: 'text', text: content }] : mapsOf(content);
    return blocks.map((block) => (role === 'assistant' ? ofModel(block) : ofCaller(block, role === 'user')));
  },
  note: { kind: 'added', toItem: (content) => ({ role: 'user', content }) },
};

function ofModel({ type, id, name, input }: Json): Piece {
  return type === 'tool_use'
    ? { kind: 'call', id: textOf(id), tool: textOf(name), args: input }
    : { kind: 'answer', isSigned: textOf(type).endsWith('thinking') };
}

function ofCaller(block: Json, isOfUser: boolean): Piece {
  const { type, tool_use_id: id, content, is_error: isError } = block;
  return type === 'tool_result'
    ? { kind: 'result', id: textOf(id), content, isFailure: isError === true }
    : { kind: 'message', content: block, isOfUser };
}
