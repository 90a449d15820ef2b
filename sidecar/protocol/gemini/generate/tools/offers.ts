// Filters the tools that a Gemini request offers. Each tool set has the agent's functions, and one field for each
// provider tool.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { narrowGroup, narrowTools } from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool, namesOfRemoteServer } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { fieldOf, nameIn, toSnakeCase } from './spelling.ts';

/** The functionCallingConfig of a request, with the fields that tool rules edit in one spelling. */
export function callingOf(request: RequestDocument): JsonObject {
  const calling = mapOf(fieldOf(mapOf(request.get(nameIn(request, 'toolConfig'))), 'functionCallingConfig'));
  return {
    ...calling,
    mode: typeof calling.mode === 'string' ? calling.mode.toUpperCase() : calling.mode,
    allowed_function_names: undefined,
    allowedFunctionNames: fieldOf(calling, 'allowedFunctionNames'),
  };
}

/** Changes these fields of the functionCallingConfig. Undefined removes it. */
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
    keeps({ names: namesOfTool(textOf(tool.name)), isRunByProvider: false }, false) ? tool : undefined;
  const narrowServer = (server: JsonObject): JsonObject | undefined =>
    keeps({ names: namesOfRemoteServer(textOf(server.name)), isRunByProvider: true }, false)
      ? server
      : undefined;
  const narrowField = (set: JsonObject, field: string): unknown => {
    const name = toSnakeCase(field);
    if (name === 'function_declarations') return narrowGroup(set, field, narrowFunction)?.[field];
    if (name === 'mcp_servers' && Array.isArray(set[field]))
      return narrowGroup(set, field, narrowServer)?.[field];
    const names = name === 'mcp_servers' ? ['remote_mcp'] : namesOfProviderTool(name);
    return set[field] === null || keeps({ names, isRunByProvider: true }, false) ? set[field] : undefined;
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

function hasFunctions(request: RequestDocument): boolean {
  return [request.get('tools')].flat().some((set) => fieldOf(mapOf(set), 'functionDeclarations'));
}
