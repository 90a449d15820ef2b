// Filters the tools that a chat request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import {
  FREEFORM_SCHEMA,
  narrowGroup,
  narrowTools,
  showSearchOption,
} from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { Offer, OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { runnerOfTool } from './tool-types.ts';

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  showOtherOffers(request, keeps);
  const choice = request.get('tool_choice');
  const narrow = (tool: JsonObject): JsonObject | undefined => {
    const isForced = isMap(choice) && nameOf(choice) === nameOf(tool);
    return keeps(offerOf(tool), isForced) ? tool : undefined;
  };
  if (isMap(choice) && isMap(choice.allowed_tools)) {
    const allowed = narrowGroup(choice.allowed_tools, 'tools', narrow);
    if (allowed === undefined && choice.allowed_tools.mode === 'required') return true;
    if (allowed !== choice.allowed_tools)
      request.set('tool_choice', allowed ? { ...choice, allowed_tools: allowed } : 'none');
  }
  return narrowTools(request, narrow, ['tool_choice', 'parallel_tool_calls']) && choice === 'required';
}

/** Passes the filter any tools that the request offers outside the `tools` field. */
function showOtherOffers(request: RequestDocument, keeps: OfferFilter): void {
  showSearchOption(request, keeps);
  // `functions` is the legacy form of `tools`.
  for (const legacy of mapsOf(request.get('functions')))
    keeps({ ...offerOf({ function: legacy }), isFixed: true }, false);
}

/** Compatible servers add types for their own tools, such as `openrouter:web_search`. */
function offerOf(tool: JsonObject): Offer {
  const type = textOf(tool.type);
  const runner = isMap(tool.function) || type === '' ? 'agent' : runnerOfTool(type);
  if (runner === 'agent') {
    const schema = isMap(tool.custom) ? FREEFORM_SCHEMA : mapOf(tool.function).parameters;
    const { description } = mapOf(tool.custom ?? tool.function);
    return { names: namesOfTool(nameOf(tool)), isRunByProvider: false, schema, description };
  }
  return { names: namesOfProviderTool(type), isRunByProvider: true, unknownType: runner ? undefined : type };
}

function nameOf(tool: JsonObject): string {
  return textOf(mapOf(tool.function ?? tool.custom).name);
}
