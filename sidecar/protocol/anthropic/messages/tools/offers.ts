// Filters the tools and MCP servers that a messages request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { narrowTools } from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool, namesOfRemoteServer } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { RUN_BY_CALLER } from '../request.ts';

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  const keepsServer = (server: unknown): boolean =>
    keeps({ names: namesOfRemoteServer(textOf(server)), isRunByProvider: true }, false);
  const servers = mapsOf(request.get('mcp_servers'));
  const kept = servers.filter(({ name }) => keepsServer(name));
  if (kept.length < servers.length) request.set('mcp_servers', kept.length > 0 ? kept : undefined);

  const choice = mapOf(request.get('tool_choice'));
  const narrow = (tool: JsonObject): JsonObject | undefined => {
    if (tool.type === 'mcp_toolset')
      return keepsServer(tool.mcp_server_name) ? narrowToolset(tool, keeps) : undefined;
    const name = textOf(tool.name ?? tool.type);
    const isRunByProvider = !RUN_BY_CALLER.test(textOf(tool.type ?? 'custom'));
    const names = isRunByProvider ? namesOfProviderTool(name) : namesOfTool(name);
    return keeps({ names, isRunByProvider }, choice.name === name) ? tool : undefined;
  };
  return narrowTools(request, narrow, ['tool_choice']) && choice.type === 'any';
}

/** Only the tools that the request names can be checked. */
function narrowToolset(toolset: JsonObject, keeps: OfferFilter): JsonObject {
  const configs = mapOf(toolset.configs);
  const server = textOf(toolset.mcp_server_name);
  const disabled = Object.keys(configs)
    .filter((name) => mapOf(configs[name]).enabled !== false)
    .filter((name) => !keeps({ names: namesOfTool(name, server), isRunByProvider: true }, false))
    .map((name) => [name, { enabled: false }]);
  return disabled.length === 0
    ? toolset
    : { ...toolset, configs: { ...configs, ...Object.fromEntries(disabled) } };
}
