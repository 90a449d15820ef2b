// Filters the tools and MCP servers that a Messages request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import {
  NO_TOOL,
  narrowTools,
  offerOfRemoteServer,
  removeReferences,
  showSearchOption,
} from '../../../tool-calls/offered-tools.ts';
import { isToolSearch, namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { Offer, OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { runnerOfTool } from '../tool-types.ts';
import { familyOf, narrowActions } from './toolsets.ts';

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  showSearchOption(request, keeps);
  const offered = mapsOf(request.get('tools'));
  const isNoChoiceLeft = narrowOffers(request, keeps);
  const left = new Set(mapsOf(request.get('tools')).map(idOf));
  const removed = new Set(offered.map(idOf).filter((id) => !left.has(id)));
  for (const tool of toolsInMessages(request)) {
    const offer = offerOf(tool);
    // Do not edit the history merely to hide a tool of the agent, whose calls can be withheld.
    if (!keeps({ ...offer, isFixed: !offer.isRunByProvider }, false)) removed.add(idOf(tool));
  }
  if (removed.size === 0) return isNoChoiceLeft;
  removeDanglingReferences(request, removed);
  const hasLostSearch = offered.some((tool) => isToolSearch(textOf(tool.type)) && removed.has(idOf(tool)));
  loadDeferred(request, hasLostSearch);
  return isNoChoiceLeft;
}

/**
 * Returns the tools that `tool_addition` blocks define. Only system messages and compaction blocks contain them, so
 * other messages are parsed only if the request has the latter.
 */
function toolsInMessages(request: RequestDocument): JsonObject[] {
  if (!request.includes('"tool_definition"')) return [];
  const isCompacted = request.includes('"tool_changes"');
  return mapsOf(request.get('messages'))
    .filter(({ role }) => isCompacted || role === 'system')
    .flatMap(({ content }) => mapsOf(content))
    .flatMap((block) => [block, ...mapsOf(block.tool_changes)])
    .map(({ tool }) => mapOf(tool).definition)
    .filter(isMap);
}

/** A tool of an unknown type is treated as a provider tool, so that it is removed if a rule denies it. */
function offerOf(tool: JsonObject): Offer {
  const type = textOf(tool.type ?? 'custom');
  if (type === 'mcp_toolset') return offerOfRemoteServer(textOf(tool.mcp_server_name));
  const name = textOf(tool.name ?? familyOf(type) ?? type);
  const runner = runnerOfTool(type);
  if (runner === 'agent')
    return {
      names: namesOfTool(name),
      isRunByProvider: false,
      schema: tool.input_schema,
      description: tool.description,
    };
  return { names: namesOfProviderTool(name), isRunByProvider: true, unknownType: runner ? undefined : type };
}

/** Returns the identifier of a tool or an MCP server's toolset. A reference has the same identifier as its target. */
function idOf({ name, tool_name, server_name, mcp_server_name }: JsonObject): string {
  const server = textOf(server_name ?? mcp_server_name);
  return server === '' ? textOf(tool_name ?? name) : `server ${server}`;
}

function removeDanglingReferences(request: RequestDocument, removed: ReadonlySet<string>): void {
  const isGone = ({ tool, definition, ...block }: JsonObject): boolean => {
    if (isMap(tool)) return isGone(tool);
    if (isMap(definition)) return removed.has(idOf(definition));
    return textOf(block.type).endsWith('_reference') && removed.has(idOf(block));
  };
  if (request.includes('_reference"') || request.includes('"tool_definition"'))
    for (const field of ['tools', 'messages'])
      removeReferences(request, field, isGone, { type: 'text', text: NO_TOOL });
}

/** Makes deferred tools ordinary if nothing is left to load them. The API also rejects a list of only deferred tools. */
function loadDeferred(request: RequestDocument, hasLostSearch: boolean): void {
  const tools = mapsOf(request.get('tools'));
  if (tools.length > 0 && (hasLostSearch || tools.every(({ defer_loading }) => defer_loading)))
    request.set('tools', tools.map(toLoaded));
}

/** A toolset defers its tools in `default_config`, or one by one in `configs`. */
function toLoaded(tool: JsonObject): JsonObject {
  const loaded = (given: unknown): unknown =>
    isMap(given) && given.defer_loading ? { ...given, defer_loading: undefined } : given;
  if (tool.default_config === undefined && tool.configs === undefined) return mapOf(loaded(tool));
  const configs = Object.entries(mapOf(tool.configs)).map(([name, config]) => [name, loaded(config)]);
  return {
    ...mapOf(loaded(tool)),
    default_config: loaded(tool.default_config),
    configs: tool.configs && Object.fromEntries(configs),
  };
}

function narrowOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  const toolsets = mapsOf(request.get('tools')).filter(({ type }) => type === 'mcp_toolset');
  const keepsServer = (server: unknown): boolean => {
    const own = toolsets.filter(({ mcp_server_name }) => mcp_server_name === server);
    const isListed =
      own.length > 0 && own.every((toolset) => mapOf(toolset.default_config).enabled === false);
    return keeps(offerOfRemoteServer(textOf(server), isListed), false);
  };
  const servers = mapsOf(request.get('mcp_servers'));
  const kept = servers.filter(({ name }) => keepsServer(name));
  if (kept.length < servers.length) request.set('mcp_servers', kept.length > 0 ? kept : undefined);

  const choice = mapOf(request.get('tool_choice'));
  const narrow = (tool: JsonObject): JsonObject | undefined => {
    if (tool.type === 'mcp_toolset')
      return keepsServer(tool.mcp_server_name) ? narrowToolset(tool, keeps) : undefined;
    const family = familyOf(tool.type);
    if (family !== undefined && runnerOfTool(tool.type) === 'agent')
      return narrowActions(tool, family, keeps);
    return keeps(offerOf(tool), choice.name === textOf(tool.name ?? tool.type)) ? tool : undefined;
  };
  return narrowTools(request, narrow, ['tool_choice']) && choice.type === 'any';
}

/** Disables the tools of an MCP toolset that `keeps` rejects. */
function narrowToolset(toolset: JsonObject, keeps: OfferFilter): JsonObject {
  const configs = mapOf(toolset.configs);
  const server = textOf(toolset.mcp_server_name);
  const disabled = Object.keys(configs)
    .filter((name) => mapOf(configs[name]).enabled !== false)
    .filter((name) => !keeps({ names: namesOfTool(name, server), isRunByProvider: true }, false))
    .map((name) => [name, { ...mapOf(configs[name]), enabled: false }]);
  return disabled.length === 0
    ? toolset
    : { ...toolset, configs: { ...configs, ...Object.fromEntries(disabled) } };
}
