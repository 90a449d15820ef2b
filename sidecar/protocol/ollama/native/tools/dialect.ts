// The `ToolDialect` of Ollama's native chat API. Its requests have the form of chat completions, with arguments as
// objects.

import { mapOf } from '../../../json/json.ts';
import { history } from '../../../openai/chat/tools/history.ts';
import { SILENT_TOKENS } from '../../../openai/chat/tools/logprobs.ts';
import { filterOffers } from '../../../openai/chat/tools/offers.ts';
import { addSystemMessage } from '../../../tool-calls/instructions.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { NativeChatReader } from './reader.ts';
import { NativeChatRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'ollama/chat',
  marker: toMarker(new RegExp(`tool_calls"|${SILENT_TOKENS.source}`)),
  // Use a space, because clients parse every line, including empty ones. The space just becomes part of the next line.
  keepAlive: ' ',
  namesEvents: false,
  hasJsonLines: true,
  createReader: () => new NativeChatReader(),
  createRewriter: (responseId) => new NativeChatRewriter(responseId),
  toResult: (call, content) => ({
    role: 'tool',
    tool_name: mapOf(call.function).name,
    tool_call_id: call.id,
    content,
  }),
  toStored: (call) => ({ ...call, function: { ...mapOf(call.function), arguments: {} } }),
  wantsJson: (request) => Boolean(request.get('format')),
  addInstruction: (request, text) => addSystemMessage(request, 'messages', text),
  filterOffers,
};
