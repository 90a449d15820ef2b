// The `ToolDialect` of converse. The part of a call is its block, with the `id` by which withheld calls are told apart.

import { isMap, mapOf } from '../../../json/json.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { ConverseReader } from './reader.ts';
import { ConverseRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'bedrock/converse',
  marker: toMarker(/(?:Use|Call)"/),
  // Its streams are never server-sent events.
  keepAlive: '',
  namesEvents: false,
  createReader: (providerCalls) => new ConverseReader(providerCalls),
  createRewriter: (answerId) => new ConverseRewriter(answerId),
  wantsJson: (request) => isMap(mapOf(request.get('outputConfig')).textFormat),
  filterOffers,
};
