// The `ToolDialect` of the AI SDK's language model protocol.

import { mapOf } from '../../../json/json.ts';
import { addSystemMessage } from '../../../tool-calls/instructions.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { PartReader } from './reader.ts';
import { PartRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'vercel/language-model',
  // The hyphen may be escaped too.
  marker: toMarker(/"tool(?:-|\\u)/),
  keepAlive: ':\n\n',
  namesEvents: false,
  createReader: (providerCalls) => new PartReader(providerCalls),
  createRewriter: (responseId) => new PartRewriter(responseId),
  wantsJson: (request) => mapOf(request.get('responseFormat')).type === 'json',
  addInstruction: (request, text) => addSystemMessage(request, 'prompt', text),
  filterOffers,
};
