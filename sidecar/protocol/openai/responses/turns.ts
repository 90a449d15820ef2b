// The `TurnDialect` of the responses API: how to read its history.

import { type JsonObject, textOf } from '../../json/json.ts';
import { type ConversationPiece, readsAsFailure, type TurnDialect } from '../../turns/turn-dialect.ts';

export const turns: TurnDialect = {
  piecesOf: (item) => ((item.type ?? item.role) === undefined ? [] : [toPiece(item)]),
  note: { kind: 'added', toItem: (content) => ({ role: 'user', content }) },
};

function toPiece(item: JsonObject): ConversationPiece {
  const { role, content, output } = item;
  const type = textOf(item.type);
  const id = textOf(item.call_id ?? item.id);
  if (type.endsWith('_output'))
    return { kind: 'result', id, content: output, isFailure: readsAsFailure(output) };
  if (type.endsWith('_call')) {
    const args = [item.arguments, item.input, item.action, item.actions, item.operation];
    return { kind: 'call', id, tool: textOf(item.name) || type, args };
  }
  if (role === 'assistant' || type === 'reasoning' || type === 'item_reference') return { kind: 'answer' };
  return { kind: 'message', content: content ?? item, isOfUser: role === 'user' };
}
