// The `TurnDialect` of the messages API: how to read its history.

import { type JsonObject, mapOf, mapsOf, textOf } from '../../json/json.ts';
import type { ConversationPiece, TurnDialect } from '../../turns/turn-dialect.ts';

export const turns: TurnDialect = {
  piecesOf: ({ role, content }) => {
    const blocks = typeof content === 'string' ? [{ type: 'text', text: content }] : mapsOf(content);
    return role === 'assistant'
      ? [{ kind: 'answer' }, ...blocks.filter(({ type }) => type === 'tool_use').map(toCall)]
      : blocks.map((block) => ofCaller(block, role === 'user'));
  },
  note: { kind: 'added', toItem: (content) => ({ role: 'user', content }) },
  // The signature of thinking covers the earlier messages, and later requests would lack the note. A provider tool that
  // waits for results accepts nothing else.
  barsNote: ({ thinking, messages }) =>
    (mapOf(thinking).type ?? 'disabled') !== 'disabled' ||
    mapsOf(messages).some(({ content }) =>
      mapsOf(content).some(({ type }) => type === 'server_tool_use' || textOf(type).endsWith('thinking')),
    ),
};

function toCall({ id, name, input }: JsonObject): ConversationPiece {
  return { kind: 'call', id: textOf(id), tool: textOf(name), args: input };
}

function ofCaller(block: JsonObject, isOfUser: boolean): ConversationPiece {
  const { type, tool_use_id: id, content, is_error: isError } = block;
  return type === 'tool_result'
    ? { kind: 'result', id: textOf(id), content, isFailure: isError === true }
    : { kind: 'message', content: block, isOfUser };
}
