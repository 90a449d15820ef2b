// Filters the tools that a request offers.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { narrowTools, offerOfRemoteServer } from '../../../tool-calls/offered-tools.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import type { Offer, OfferFilter } from '../../../tool-calls/tool-dialect.ts';
import { kindOf, runnerOfTool } from './tool-types.ts';

/** A provider-defined tool has no schema in the request. */
const BASH_SCHEMA = { properties: { command: { type: 'string' } } };

export function filterOffers(request: RequestDocument, keeps: OfferFilter): boolean {
  const choice = mapOf(request.get('toolChoice'));
  const narrow = (tool: JsonObject): JsonObject | undefined =>
    keeps(toOffer(tool), choice.type === 'tool' && choice.toolName === tool.name) ? tool : undefined;
  return narrowTools(request, narrow, ['toolChoice']) && choice.type === 'required';
}

/** A provider-defined tool has an id such as `openai.web_search`, and whatever name the agent gave it. */
function toOffer({ type, id, name, args, inputSchema, description }: JsonObject): Offer {
  const ownNames = namesOfTool(textOf(name));
  if (type === 'function')
    return { names: ownNames, isRunByProvider: false, schema: inputSchema, description };
  const [kind, runner] = [kindOf(id), runnerOfTool(id)];
  if (runner === 'agent' || (runner === 'either' && isLocal(kind, mapOf(args))))
    return { names: ownNames, isRunByProvider: false, schema: kind === 'bash' ? BASH_SCHEMA : undefined };
  const offer =
    kind === 'mcp'
      ? offerOfRemoteServer(textOf(mapOf(args).serverLabel))
      : { names: namesOfProviderTool(kind), isRunByProvider: true };
  return {
    ...offer,
    names: [...new Set([...offer.names, ...ownNames])],
    unknownType: runner === undefined ? textOf(id ?? type) : undefined,
  };
}

/** A shell runs at the agent unless it names a container. OpenAI runs the other such tools, unless the agent asks to. */
function isLocal(kind: string, { environment, execution }: JsonObject): boolean {
  return kind === 'shell' ? (mapOf(environment).type ?? 'local') === 'local' : execution === 'client';
}
