// Filters the tools that a chat request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { narrowGroup, narrowTools } from '../../../tool-calls/offered-tools.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { OfferFilter } from '../../../tool-calls/tool-dialect.ts';

export const SEARCH_FIELD = 'web_search_options';

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  // The models that accept this field always search.
  if (isMap(request.get(SEARCH_FIELD)))
    keeps({ names: ['web_search'], isRunByProvider: true, isAlwaysRun: true }, true);
  const choice = request.get('tool_choice');
  const narrow = (tool: JsonObject): JsonObject | undefined => {
    const isForced = isMap(choice) && nameOf(choice) === nameOf(tool);
    return keeps({ names: namesOfTool(nameOf(tool)), isRunByProvider: false }, isForced) ? tool : undefined;
  };
  if (isMap(choice) && isMap(choice.allowed_tools)) {
    const allowed = narrowGroup(choice.allowed_tools, 'tools', narrow);
    if (allowed === undefined && choice.allowed_tools.mode === 'required') return true;
    if (allowed !== choice.allowed_tools)
      request.set('tool_choice', allowed ? { ...choice, allowed_tools: allowed } : 'none');
  }
  return narrowTools(request, narrow, ['tool_choice', 'parallel_tool_calls']) && choice === 'required';
}

function nameOf(tool: JsonObject): string {
  return textOf(mapOf(tool.function ?? tool.custom).name);
}
