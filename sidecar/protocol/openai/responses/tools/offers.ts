// Filters the tools that a Responses request offers.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import {
  FREEFORM_SCHEMA,
  type Narrow,
  narrowGroup,
  narrowTools,
  offerOfRemoteServer,
  offersIn,
  showSearchOption,
} from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool, namesOfRemoteTool } from '../../../tool-calls/provider-calls.ts';
import { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { Offer, OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { isAgentTool, isHosted, runnerOfTool } from '../tool-types.ts';
import { namesOf } from './call-items.ts';
import { ToolUpdates } from './tool-updates.ts';

/** The types of the input items that can define tools, as JSON. */
const ITEMS_WITH_TOOLS = ['"additional_tools"', '"tool_search_output"', '"configuration_update"'];

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  showSearchOption(request, keeps);
  const choice = request.get('tool_choice');
  const narrow = (tool: JsonObject): JsonObject | undefined => {
    if (tool.type === 'namespace')
      return narrowGroup(tool, 'tools', (inner) =>
        keeps(offerOf({ ...inner, namespace: tool.name }), false) ? inner : undefined,
      );
    if (!keeps(offerOf(withServerList(tool, request)), isHosted(tool) && mapOf(choice).type === tool.type))
      return undefined;
    return tool.type === 'mcp' ? narrowServer(tool, keeps) : tool;
  };
  if (isMap(choice) && choice.type === 'allowed_tools') {
    const allowed = narrowGroup(choice, 'tools', narrow);
    if (allowed === undefined && choice.mode === 'required') return true;
    request.set('tool_choice', allowed ?? 'none');
  } else if (isMap(choice)) keeps(offerOfChoice(choice, request), true);
  const offered = request.get('tools');
  const updates = new ToolUpdates(narrow);
  const isNoneLeft = narrowTools(request, updates.narrowDefinition, ['tool_choice']);
  const isSearchLast = request.get('tools') !== offered && fitSearch(request);
  if ((isNoneLeft || isSearchLast) && choice === 'required') return true;
  narrowInput(request, updates);
  return false;
}

/** Whether a request or an event offers a tool that the provider runs. */
export function offersProviderTool(body: Buffer): boolean {
  return offersIn({ filterOffers }, new RequestDocument(body)).some(({ isRunByProvider }) => isRunByProvider);
}

/** Filters the tools that input items add. */
function narrowInput(request: RequestDocument, updates: ToolUpdates): void {
  // Avoid the cost of splitting a long history into items.
  if (!ITEMS_WITH_TOOLS.some((type) => request.includes(type))) return;
  const narrow = updates.narrowDefinition;
  const narrowItem = (item: unknown): unknown => {
    if (!isMap(item)) return [item];
    if (item.type === 'configuration_update') return updates.narrowItem(item) ?? [];
    // Keep a tool search result even if it is empty, because its call requires a result.
    if (item.type === 'tool_search_output')
      return narrowGroup(item, 'tools', narrow) ?? { ...item, tools: [] };
    return item.type === 'additional_tools' ? (narrowGroup(item, 'tools', narrow) ?? []) : item;
  };
  const input = request.get('input');
  if (Array.isArray(input)) request.set('input', input.flatMap(narrowItem));
}

/**
 * Keeps deferred tools and the tool search consistent. The API rejects deferred tools if there is no tool search. It
 * also rejects a hosted tool search if there are no deferred tools. For the return value, see `narrowTools`.
 */
function fitSearch(request: RequestDocument): boolean {
  const tools = mapsOf(request.get('tools'));
  const defers = (tool: JsonObject): boolean =>
    Boolean(tool.defer_loading) || mapsOf(tool.tools).some(defers);
  const loaded: Narrow = (tool) =>
    defers(tool) ? { ...narrowGroup(tool, 'tools', loaded), defer_loading: undefined } : tool;
  const search = tools.find(({ type }) => type === 'tool_search');
  const idle = search?.execution === 'client' || tools.some(defers) ? undefined : search;
  return narrowTools(request, search ? (tool) => (tool === idle ? undefined : tool) : loaded, [
    'tool_choice',
  ]);
}

/**
 * Returns the offer for a forced tool. `tool_choice` does not specify who runs the tool, so that is looked up in
 * `tools`.
 */
function offerOfChoice(choice: JsonObject, request: RequestDocument): Offer {
  const { execution } = mapsOf(request.get('tools')).find(({ type }) => type === choice.type) ?? {};
  return { ...offerOf(withServerList({ execution, ...choice }, request)), unknownType: undefined };
}

function offerOf(tool: JsonObject): Offer {
  const type = textOf(tool.type);
  if (isHosted(tool)) return { names: ['code_execution', type], isRunByProvider: true };
  const unknownType = runnerOfTool(type) ? undefined : type;
  if (isAgentTool(tool)) {
    const schema = type === 'custom' ? FREEFORM_SCHEMA : tool.parameters;
    return {
      names: namesOf(tool),
      isRunByProvider: false,
      schema,
      description: tool.description,
      unknownType,
    };
  }
  if (type !== 'mcp') return { names: namesOfProviderTool(type), isRunByProvider: true, unknownType };
  const server = textOf(tool.server_label);
  if (tool.name) return { names: namesOfRemoteTool(tool.name, server), isRunByProvider: true };
  // An empty list is no limit.
  const listed = isMap(tool.allowed_tools) ? tool.allowed_tools.tool_names : tool.allowed_tools;
  return offerOfRemoteServer(server, listOf(listed).length > 0);
}

/** Gives a reference to an MCP server the `allowed_tools` of its definition in `tools`. */
function withServerList(tool: JsonObject, request: RequestDocument): JsonObject {
  if (tool.type !== 'mcp' || (tool.server_url ?? tool.connector_id) !== undefined) return tool;
  const defined = mapsOf(request.get('tools')).find(({ server_label }) => server_label === tool.server_label);
  return { allowed_tools: defined?.allowed_tools, ...tool };
}

/** Restricts an MCP server to the tools that `keeps` accepts. */
function narrowServer(server: JsonObject, keeps: OfferFilter): JsonObject | undefined {
  const narrow = (tool: JsonObject): JsonObject | undefined =>
    keeps(offerOf({ ...server, name: tool.name }), false) ? tool : undefined;
  if (!isMap(server.allowed_tools)) return narrowGroup(server, 'allowed_tools', narrow);
  const allowed = narrowGroup(server.allowed_tools, 'tool_names', narrow);
  return allowed === server.allowed_tools ? server : allowed && { ...server, allowed_tools: allowed };
}
