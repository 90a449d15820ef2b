// The `TurnDialect` of generateContent: how to read its history.

import { isMap, type JsonObject, mapOf, mapsOf, textOf } from '../../json/json.ts';
import type { ConversationPiece, TurnDialect } from '../../turns/turn-dialect.ts';
import { fieldOf } from './tools/spelling.ts';

export const turns: TurnDialect = {
  piecesOf: ({ role, parts }) =>
    role === 'model' ? [{ kind: 'answer' }, ...mapsOf(parts).flatMap(toCalls)] : mapsOf(parts).map(ofCaller),
  note: { kind: 'added', toItem: (text) => ({ role: 'user', parts: [{ text }] }) },
};

// Clients invent ids for results whose calls have none. So calls and results are paired by order, as the API does.

function toCalls(part: JsonObject): ConversationPiece[] {
  const call = fieldOf(part, 'functionCall');
  return isMap(call) ? [{ kind: 'call', id: '', tool: textOf(call.name), args: call.args }] : [];
}

function ofCaller(part: JsonObject): ConversationPiece {
  const result = fieldOf(part, 'functionResponse');
  if (!isMap(result)) return { kind: 'message', content: part.text ?? part, isOfUser: true };
  const content = [JSON.stringify(result.response), result.parts];
  return { kind: 'result', id: '', content, isFailure: Boolean(mapOf(result.response).error) };
}
