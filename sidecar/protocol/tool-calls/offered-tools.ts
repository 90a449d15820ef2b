// Removes tools from the lists that a request offers.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../json/json.ts';
import { isSame, type RequestDocument } from './request-document.ts';
import type { Offer, OfferFilter, ToolDialect } from './tool-dialect.ts';

/** The replacement for content that only referred to removed tools. */
export const NO_TOOL = 'No such tool is available.';

/** The schema of a tool that takes plain text, which rules see as the argument `input`. */
export const FREEFORM_SCHEMA = { properties: { input: { type: 'string' } } };

/** Returns the tool itself, a restricted version of it, or undefined to remove it. */
export type Narrow = (tool: JsonObject) => JsonObject | undefined;

/**
 * Filters the tools of a request. If no tool is left, returns true and also removes the `companions` fields, because
 * APIs accept those only together with tools.
 */
export function narrowTools(
  request: RequestDocument,
  narrow: Narrow,
  companions: readonly string[],
): boolean {
  const given = request.get('tools');
  // Gemini also accepts a single tool set without a list.
  const tools = isMap(given) ? [given] : listOf(given);
  const kept = narrowAll(tools, narrow);
  if (isSame(tools, kept)) return false;
  if (kept.length > 0) request.set('tools', kept);
  else for (const name of ['tools', ...companions]) request.set(name, undefined);
  return kept.length === 0;
}

/** Filters the list of tools or tool names in `group[field]`. Returns undefined if the last entry is removed. */
export function narrowGroup(group: JsonObject, field: string, narrow: Narrow): JsonObject | undefined {
  const tools = listOf(group[field]);
  const kept = narrowAll(tools, narrow);
  if (isSame(tools, kept)) return group;
  return kept.length === 0 ? undefined : { ...group, [field]: kept };
}

/**
 * The fields to descend into when searching a message or a tool for tool references. None of them holds the arguments
 * of a call.
 */
const CONTAINER_FIELDS = [
  'content',
  'tool_references',
  'tool_changes',
  'url_sources',
  'client_tool_results',
  'server_tool_results',
  'tools',
];

/**
 * Deletes references to removed tools, because APIs reject such references. It searches the messages or tools in one
 * request field. Content that becomes empty is replaced with the block `standIn`, because APIs reject empty content
 * too.
 */
export function removeReferences(
  request: RequestDocument,
  name: string,
  isGone: (item: JsonObject) => boolean,
  standIn: JsonObject,
): void {
  const narrow: Narrow = (item) => (isGone(item) ? undefined : mend(item));
  const mendField = (holder: JsonObject, field: string): JsonObject => {
    const given = holder[field];
    const kept = Array.isArray(given) ? narrowAll(given, narrow) : isMap(given) && narrow(given);
    if (!kept || isSame(given, kept)) return holder;
    const { cache_control } = mapOf(listOf(given).at(-1));
    const isEmpty = field === 'content' && isSame(kept, []);
    return { ...holder, [field]: isEmpty ? [{ ...standIn, cache_control }] : kept };
  };
  const mend = (holder: JsonObject): JsonObject => CONTAINER_FIELDS.reduce(mendField, holder);
  const items = listOf(request.get(name)).map((item) => (isMap(item) ? mend(item) : item));
  if (items.length > 0) request.set(name, items);
}

/**
 * Applies `narrow` to each tool. If a removed tool has a cache marker, the marker moves to the nearest preceding tool.
 * Deferred tools are skipped, because they cannot have a marker.
 */
function narrowAll(tools: readonly unknown[], narrow: Narrow): unknown[] {
  const kept: unknown[] = [];
  let markable = -1;
  for (const tool of tools) {
    const narrowed = isMap(tool) ? narrow(tool) : narrow({ name: tool }) && tool;
    const [{ cache_control }, before] = [mapOf(tool), kept[markable]];
    if (isMap(narrowed) && !narrowed.defer_loading) markable = kept.length;
    if (narrowed !== undefined) kept.push(narrowed);
    else if (cache_control && isMap(before) && !before.cache_control)
      kept[markable] = { ...before, cache_control };
  }
  return kept;
}

/**
 * Passes the filter a web search that the request turns on outside its list of tools. OpenAI, OpenRouter, xAI and Alibaba
 * each have their own option, which gateways pass on. The search counts as forced, because the request asks for it.
 */
export function showSearchOption(request: RequestDocument, keeps: OfferFilter): void {
  const { mode = 'auto' } = mapOf(request.get('search_parameters') ?? { mode: 'off' });
  const isAlwaysRun =
    isMap(request.get('web_search_options')) ||
    /:online(?::|$)/.test(textOf(request.get('model'))) ||
    mapsOf(request.get('plugins')).some(({ id, enabled }) => id === 'web' && enabled !== false);
  if (isAlwaysRun || mode !== 'off' || request.get('enable_search') === true)
    keeps({ names: ['web_search'], isRunByProvider: true, isAlwaysRun }, true);
}

/** Lists the tools that a request offers, and removes none. */
export function offersIn(dialect: Pick<ToolDialect, 'filterOffers'>, request: RequestDocument): Offer[] {
  const offers: Offer[] = [];
  dialect.filterOffers(request, (offer) => offers.push(offer) > 0);
  return offers;
}

/**
 * Returns the offer of an entire provider-called MCP server. The pattern `mcp__SERVER__*` matches its names. `isListed`
 * is true if the request limits the server to tools that it names.
 */
export function offerOfRemoteServer(server: string, isListed = false): Offer {
  return {
    names: ['remote_mcp', `mcp__${server}__`],
    isRunByProvider: true,
    unlistedServer: isListed ? undefined : server,
  };
}
