// Lists of tools that a request offers, with some taken out.

import { isMap, type Json, listOf } from '../json/json.ts';
import { isSame, type RequestDocument } from './request-document.ts';

/** What stays of a tool: itself, a narrower one, or nothing. */
export type Narrow = (tool: Json) => Json | undefined;

/** Narrows the tools of a request. True where that takes the last one: with it go the fields that APIs take only beside tools. */
export function narrowTools(
  request: RequestDocument,
  narrow: Narrow,
  companions: readonly string[],
): boolean {
  const given = request.get('tools');
  // Gemini takes one set of tools without a list around it.
  const tools = isMap(given) ? [given] : listOf(given);
  const kept = narrowAll(tools, narrow);
  if (isSame(tools, kept)) return false;
  if (kept.length > 0) request.set('tools', kept);
  else for (const name of ['tools', ...companions]) request.set(name, undefined);
  return kept.length === 0;
}

/** Narrows the list in a field of `group`, whose items are tools or their names. Undefined where that takes its last one. */
export function narrowGroup(group: Json, field: string, narrow: Narrow): Json | undefined {
  const tools = listOf(group[field]);
  const kept = narrowAll(tools, narrow);
  if (isSame(tools, kept)) return group;
  return kept.length === 0 ? undefined : { ...group, [field]: kept };
}

function narrowAll(tools: readonly unknown[], narrow: Narrow): unknown[] {
  return tools
    .map((tool) => (isMap(tool) ? narrow(tool) : narrow({ name: tool }) && tool))
    .filter((tool) => tool !== undefined);
}
