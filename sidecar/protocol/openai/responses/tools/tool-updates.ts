// Filters the tools that `configuration_update` items add, replace, restore and remove.

import { isMap, type JsonObject, mapOf, mapsOf } from '../../../json/json.ts';
import { type Narrow, narrowGroup } from '../../../tool-calls/offered-tools.ts';
import { runnerOfTool } from '../tool-types.ts';

/** Filters the tool definitions of one request, in order, and drops later references to those that it removed. */
export class ToolUpdates {
  readonly #narrow: Narrow;
  readonly #removed = new Set<string>();

  constructor(narrow: Narrow) {
    this.#narrow = narrow;
  }

  /** Filters a definition from any part of the request. */
  readonly narrowDefinition: Narrow = (tool) => {
    const kept = this.#narrow(tool);
    if (kept === tool && this.#removed.size === 0) return kept;
    for (const id of idsIn(tool)) this.#removed.add(id);
    for (const id of kept === undefined ? [] : idsIn(kept)) this.#removed.delete(id);
    return kept;
  };

  /** Filters a `configuration_update`. Returns undefined if it no longer updates anything. */
  narrowItem(item: JsonObject): JsonObject | undefined {
    const { tools: given, ...rest } = item;
    if (!isMap(given)) return item;
    // An empty `replace` must stay, because it clears the earlier tools.
    let tools = narrowGroup(given, 'replace', this.#narrowEntry) ?? { ...given, replace: [] };
    tools = narrowGroup(tools, 'add', this.#narrowEntry) ?? { ...tools, add: undefined };
    tools = narrowGroup(tools, 'remove', this.#dropDangling) ?? { ...tools, remove: undefined };
    if (tools === given) return item;
    if (Object.values(tools).some(Boolean)) return { ...item, tools };
    return Object.keys(rest).some((key) => key !== 'type' && key !== 'id') ? rest : undefined;
  }

  readonly #narrowEntry: Narrow = (entry) => {
    if (isMap(entry.definition)) {
      const definition = this.narrowDefinition(entry.definition);
      return definition === entry.definition ? entry : definition && { ...entry, definition };
    }
    const reference = this.#dropDangling(mapOf(entry.reference));
    if (reference === undefined) return undefined;
    // The definition may be in a conversation that the provider stores.
    return runnerOfTool(reference.type) === 'provider' ? this.#narrow(reference) && entry : entry;
  };

  readonly #dropDangling: Narrow = (reference) =>
    this.#removed.has(idOf(reference)) ? undefined : reference;
}

/** Identifies a definition and the references to it. A method of an MCP server has the id of its server. */
function idOf({ type, namespace, name, server_label }: JsonObject): string {
  return JSON.stringify([type, namespace, server_label ?? name]);
}

function idsIn(tool: JsonObject): string[] {
  return [tool, ...mapsOf(tool.tools).map((inner) => ({ ...inner, namespace: tool.name }))].map(idOf);
}
