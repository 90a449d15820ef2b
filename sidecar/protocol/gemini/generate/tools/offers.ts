// Filters the tools that a Gemini request offers. Each tool set has the agent's functions, and one field for each
// provider tool.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { narrowGroup, narrowTools, offerOfRemoteServer } from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { Offer, OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { fieldOf, nameIn, toSnakeCase } from './spelling.ts';
import { runnerOfTool } from './tool-types.ts';

/** Returns the request's functionCallingConfig. The fields that tool rules edit are normalized to one spelling. */
export function callingOf(request: RequestDocument): JsonObject {
  const calling = mapOf(fieldOf(mapOf(request.get(nameIn(request, 'toolConfig'))), 'functionCallingConfig'));
  return {
    ...calling,
    mode: typeof calling.mode === 'string' ? calling.mode.toUpperCase() : calling.mode,
    allowed_function_names: undefined,
    allowedFunctionNames: fieldOf(calling, 'allowedFunctionNames'),
  };
}

/** Changes these fields of the functionCallingConfig. Pass undefined to remove the config. */
export function setCalling(request: RequestDocument, fields: JsonObject | undefined): void {
  const name = nameIn(request, 'toolConfig');
  const functionCallingConfig = fields && { ...callingOf(request), ...fields };
  if (isMap(request.get(name)))
    request.set(name, {
      ...mapOf(request.get(name)),
      function_calling_config: undefined,
      functionCallingConfig,
    });
}

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  const calling = callingOf(request);
  const narrowFunction = (tool: JsonObject): JsonObject | undefined =>
    keeps(offerOfFunction(tool), false) ? tool : undefined;
  const narrowServer = (server: JsonObject): JsonObject | undefined =>
    keeps(offerOfRemoteServer(textOf(server.name)), false) ? server : undefined;
  const narrowField = (set: JsonObject, field: string): unknown => {
    const name = toSnakeCase(field);
    if (name === 'function_declarations') return narrowGroup(set, field, narrowFunction)?.[field];
    if (name === 'mcp_servers' && Array.isArray(set[field]))
      return narrowGroup(set, field, narrowServer)?.[field];
    return set[field] === null || keeps(offerOfField(name), false) ? set[field] : undefined;
  };
  const narrow = (set: JsonObject): JsonObject | undefined => {
    const fields = Object.keys(set).map((field) => [field, narrowField(set, field)] as const);
    if (fields.every(([field, value]) => value === set[field])) return set;
    return fields.some(([, value]) => value) ? Object.fromEntries(fields) : undefined;
  };
  const allowed = narrowGroup(calling, 'allowedFunctionNames', narrowFunction);
  if (allowed !== calling) setCalling(request, allowed ?? { mode: 'NONE', allowedFunctionNames: undefined });
  const hadFunctions = hasFunctions(request);
  const isEmpty = narrowTools(request, narrow, [nameIn(request, 'toolConfig')]);
  const lostFunctions = hadFunctions && !hasFunctions(request);
  // The API rejects this config without functions.
  if (lostFunctions) setCalling(request, undefined);
  return (isEmpty || lostFunctions || allowed === undefined) && calling.mode === 'ANY';
}

function offerOfFunction(tool: JsonObject): Offer {
  const schema = tool.parameters ?? fieldOf(tool, 'parametersJsonSchema');
  return {
    names: namesOfTool(textOf(tool.name)),
    isRunByProvider: false,
    schema,
    description: tool.description,
  };
}

function offerOfField(name: string): Offer {
  if (name === 'mcp_servers') return { names: ['remote_mcp'], isRunByProvider: true, unlistedServer: '' };
  // The agent runs this tool, but its calls look like any other function call. Check it up front, like a provider tool.
  if (name === 'computer_use') return { names: [name, 'computer'], isRunByProvider: true };
  return {
    names: namesOfProviderTool(name),
    isRunByProvider: true,
    unknownType: runnerOfTool(name) ? undefined : name,
  };
}

function hasFunctions(request: RequestDocument): boolean {
  return [request.get('tools')].flat().some((set) => fieldOf(mapOf(set), 'functionDeclarations'));
}
