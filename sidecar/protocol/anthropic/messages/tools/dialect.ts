// The `ToolDialect` of the messages API.

import { isMap, mapOf } from '../../../json/json.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { MessageReader } from './reader.ts';
import { MessageRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'anthropic/messages',
  // The ends of "tool_use" and "partial_json". With one prefix, the search is faster than for the whole words.
  // "input" finds a call of an unknown type, and "incomplete" the end of a provider's call that does not count.
  marker: toMarker(/l_(?:use|json)"|"in(?:put"|complete": ?true)/),
  keepAlive: 'event: ping\ndata: {"type":"ping"}\n\n',
  namesEvents: true,
  createReader: (providerCalls) => new MessageReader(providerCalls),
  createRewriter: (answerId) => new MessageRewriter(answerId),
  wantsJson: (request) => isMap(mapOf(request.get('output_config')).format ?? request.get('output_format')),
  filterOffers,
};
