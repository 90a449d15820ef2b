// The `ToolDialect` for Converse. A call's `part` is its content block, plus an `id` that identifies withheld calls.

import { isMap, listOf, mapOf } from '../../../json/json.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { ConverseReader } from './reader.ts';
import { ConverseRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'bedrock/converse',
  marker: toMarker(/(?:Use|Call)"/),
  // Converse streams do not use server-sent events.
  keepAlive: '',
  namesEvents: false,
  createReader: (providerCalls) => new ConverseReader(providerCalls),
  createRewriter: (responseId) => new ConverseRewriter(responseId),
  wantsJson: (request) => isMap(mapOf(request.get('outputConfig')).textFormat),
  addInstruction: (request, text) => request.set('system', [...listOf(request.get('system')), { text }]),
  filterOffers,
};
