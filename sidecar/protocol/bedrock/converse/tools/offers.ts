// Filters the tools that a Converse request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { NO_TOOL, removeReferences } from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { runnerOfTool } from './tool-types.ts';

/** A placeholder tool, because Bedrock rejects tool calls in the history if the request defines no tools. */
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
  const removed = new Set<unknown>();
  const kept = offered.filter((tool) => {
    const unknown = Object.keys(tool).filter((member) => runnerOfTool(member) === undefined);
    if (!unknown.every((type) => keeps({ names: [type], isRunByProvider: true, unknownType: type }, false)))
      return false;
    if (!isTool(tool)) return true;
    const isRunByProvider = isMap(tool.systemTool);
    const name = textOf(mapOf(tool.systemTool ?? tool.toolSpec).name);
    const names = isRunByProvider ? namesOfProviderTool(name) : namesOfTool(name);
    const { inputSchema, description } = mapOf(tool.toolSpec);
    const offer = { names, isRunByProvider, schema: mapOf(inputSchema).json, description };
    if (!keeps(offer, mapOf(choice.tool).name === name)) removed.add(name);
    return !removed.has(name);
  });
  if (kept.length === offered.length) return false;
  const isGone = ({ toolAddition, toolRemoval }: JsonObject): boolean =>
    removed.has(mapOf(mapOf(toolAddition ?? toolRemoval).tool).name);
  if (request.includes('"toolAddition"') || request.includes('"toolRemoval"'))
    removeReferences(request, 'messages', isGone, { text: NO_TOOL });
  // A cache point is valid only if a tool precedes it.
  const tools = kept.filter(({ cachePoint }, at) => !cachePoint || isTool(kept[at - 1] ?? {}));
  if (tools.some(isTool)) {
    request.set('toolConfig', { ...config, tools });
    return false;
  }
  const hasCalls = mapsOf(request.get('messages')).some(({ content }) =>
    mapsOf(content).some(({ toolUse }) => isMap(toolUse)),
  );
  request.set('toolConfig', hasCalls ? { ...config, tools: [STAND_IN], toolChoice: undefined } : undefined);
  return isMap(choice.any);
}

/** Whether an entry in the tool list is a tool rather than a cache point. */
function isTool({ toolSpec, systemTool }: JsonObject): boolean {
  return isMap(systemTool ?? toolSpec);
}
