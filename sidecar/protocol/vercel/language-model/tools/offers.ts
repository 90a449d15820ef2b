// Filters the tools that a request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { narrowTools } from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool, namesOfRemoteServer } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { Offer, OfferFilter } from '../../../tool-calls/tool-dialect.ts';

/** The provider-defined tools that the agent runs. Any other may run at the provider, where no call can be withheld. */
const RUN_BY_AGENT =
  /^(?:bash|text_editor|computer|browser|memory|local_shell|shell|apply_patch|custom)(?:_|$)/;

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  const choice = mapOf(request.get('toolChoice'));
  const narrow = (tool: JsonObject): JsonObject | undefined =>
    keeps(toOffer(tool), choice.type === 'tool' && choice.toolName === tool.name) ? tool : undefined;
  return narrowTools(request, narrow, ['toolChoice']) && choice.type === 'required';
}

/** A provider-defined tool has an id such as `openai.web_search`, and whatever name the agent gave it. */
function toOffer({ type, id, name, args }: JsonObject): Offer {
  const kind = textOf(id).replace(/^[^.]*\./, '');
  if (type === 'function' || RUN_BY_AGENT.test(kind))
    return { names: namesOfTool(textOf(name)), isRunByProvider: false };
  const names =
    kind === 'mcp' ? namesOfRemoteServer(textOf(mapOf(args).serverLabel)) : namesOfProviderTool(kind);
  return { names: [...new Set([...names, textOf(name)])], isRunByProvider: true };
}
