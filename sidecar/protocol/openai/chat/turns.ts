// The `TurnDialect` that reads the conversation history for chat completions.

import { type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../json/json.ts';
import type { ConversationPiece, TurnDialect } from '../../turns/turn-dialect.ts';

export const turns: TurnDialect = {
  piecesOf: ({ role, content, tool_calls: calls, function_call: oldCall, tool_call_id: id }) => {
    if (role === undefined) return [];
    if (role === 'assistant')
      return [{ kind: 'answer', content }, ...mapsOf(oldCall ? [{ function: oldCall }] : calls).map(toCall)];
    return role === 'tool' || role === 'function'
      ? [{ kind: 'result', id: textOf(id), content }]
      : [{ kind: 'message', content, isOfUser: role === 'user' }];
  },
  // Some compatible servers reject a user message that follows a tool message or another user message.
  note: {
    kind: 'joined',
    toItem: (text, { content, ...last }, isKept) => {
      const part = mapOf(listOf(content).at(-1));
      // Some clients send a string as a text part for as long as it carries a cache marker. Both forms must produce the
      // same prompt.
      if (isKept && part.type === 'text')
        return {
          ...last,
          content: listOf(content).with(-1, { ...part, text: `${textOf(part.text)}\n\n${text}` }),
        };
      if (Array.isArray(content)) return { ...last, content: [...content, { type: 'text', text }] };
      const before = content ?? '';
      return typeof before === 'string' ? { ...last, content: `${before}\n\n${text}` } : undefined;
    },
  },
};

function toCall(call: JsonObject): ConversationPiece {
  const { name, arguments: args, input } = mapOf(call.function ?? call.custom);
  return { kind: 'call', id: textOf(call.id), tool: textOf(name), args: args ?? input };
}
