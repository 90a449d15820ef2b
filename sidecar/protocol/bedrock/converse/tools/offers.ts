// Filters the tools that a converse request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { OfferFilter } from '../../../tool-calls/tool-dialect.ts';

/** Bedrock rejects a history with calls in a request without tools. */
const STAND_IN = {
  toolSpec: {
    name: 'no_tools_available',
    description: 'Never call this tool.',
    inputSchema: { json: { type: 'object', properties: {} } },
  },
};

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  const config = mapOf(request.get('toolConfig'));
  const choice = mapOf(config.toolChoice);
  const offered = mapsOf(config.tools);
  const tools = offered.filter((tool) => {
    if (!isTool(tool)) return true;
    const isRunByProvider = isMap(tool.systemTool);
    const name = textOf(mapOf(tool.systemTool ?? tool.toolSpec).name);
    const names = isRunByProvider ? namesOfProviderTool(name) : namesOfTool(name);
    return keeps({ names, isRunByProvider }, mapOf(choice.tool).name === name);
  });
  if (tools.length === offered.length) return false;
  if (tools.some(isTool)) {
    request.set('toolConfig', { ...config, tools });
    return false;
  }
  const hasCalls = mapsOf(request.get('messages')).some(({ content }) =>
    mapsOf(content).some(({ toolUse }) => isMap(toolUse)),
  );
  request.set('toolConfig', hasCalls ? { tools: [STAND_IN] } : undefined);
  return isMap(choice.any);
}

/** The list also holds cache points. */
function isTool({ toolSpec, systemTool }: JsonObject): boolean {
  return isMap(systemTool ?? toolSpec);
}
