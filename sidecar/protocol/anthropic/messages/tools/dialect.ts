// The `ToolDialect` of the Messages API.

import { isMap, mapOf } from '../../../json/json.ts';
import { appendText } from '../../../tool-calls/instructions.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { MessageReader } from './reader.ts';
import { MessageRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'anthropic/messages',
  // Matches only the endings of "tool_use" and "partial_json". Both endings start with the same characters, so the
  // search is faster than for the full words. "input" finds calls of unknown types. "incomplete" finds unfinished
  // provider calls, which must not be counted.
  marker: toMarker(/l_(?:use|json)"|"in(?:put"|complete": ?true)/),
  keepAlive: 'event: ping\ndata: {"type":"ping"}\n\n',
  namesEvents: true,
  createReader: (providerCalls) => new MessageReader(providerCalls),
  createRewriter: (responseId) => new MessageRewriter(responseId),
  wantsJson: (request) => isMap(mapOf(request.get('output_config')).format ?? request.get('output_format')),
  addInstruction: (request, text) => request.set('system', appendText(request.get('system'), text)),
  filterOffers,
};
