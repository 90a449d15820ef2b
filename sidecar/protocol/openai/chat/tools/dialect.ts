// The `ToolDialect` of chat completions.

import { mapOf, textOf } from '../../../json/json.ts';
import { addSystemMessage } from '../../../tool-calls/instructions.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { SILENT_TOKENS } from './logprobs.ts';
import { filterOffers } from './offers.ts';
import { ChatReader } from './reader.ts';
import { ChatRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'openai/chat',
  marker: toMarker(new RegExp(`_calls?"(?!:null)|${SILENT_TOKENS.source}`)),
  keepAlive: ': keep-alive\n\n',
  namesEvents: false,
  createReader: (providerCalls) => new ChatReader(providerCalls),
  createRewriter: (responseId, callsBefore, lengths) =>
    new ChatRewriter(responseId, callsBefore, lengths?.reasoning_details),
  wantsJson: (request) => textOf(mapOf(request.get('response_format')).type).startsWith('json'),
  addInstruction: (request, text) => addSystemMessage(request, 'messages', text),
  filterOffers,
};
