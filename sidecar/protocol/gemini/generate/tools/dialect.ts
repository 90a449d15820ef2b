// The `ToolDialect` of the Gemini API.

import { mapOf } from '../../../json/json.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { ContentReader } from './reader.ts';
import { ContentRewriter } from './rewriter.ts';
import { fieldOf, nameIn } from './spelling.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'gemini/generate',
  marker: toMarker(/Call"|executableCode"|webSearchQueries"|urlMetadata"/),
  // Gemini's SDKs treat an SSE comment as an error.
  keepAlive: '\r\n\r\n',
  namesEvents: false,
  createReader: (providerCalls) => new ContentReader(providerCalls),
  createRewriter: (responseId) => new ContentRewriter(responseId),
  wantsJson: (request) =>
    fieldOf(mapOf(request.get(nameIn(request, 'generationConfig'))), 'responseMimeType') ===
    'application/json',
  addInstruction: (request, text) => {
    const name = nameIn(request, 'systemInstruction');
    const own = mapOf(request.get(name));
    // The API also accepts a single part in place of the list.
    request.set(name, { ...own, parts: [own.parts ?? [], { text }].flat() });
  },
  filterOffers,
};
