// Summarizes the tools of one request for tool rules. The summary contains no schemas or descriptions, so it can be
// reused for every request with the same tools, while the rules name the same actions.

import type { ToolAction } from '../../../core/action/actions.ts';
import { canPerform } from '../../../core/action/call-actions.ts';
import { type FoundParameters, findActionParameters } from '../../../core/action/tool-schema.ts';
import type { ActionParameter } from '../../../core/call/action-parameter.ts';
import type { JsonObject } from '../../protocol/json/json.ts';
import type { Offer } from '../../protocol/tool-calls/tool-dialect.ts';
import { keyOf } from './tool-keys.ts';

/** The tools that the agent runs, as rules on actions see them. */
export type ToolSet = {
  /** The names of each tool, and the `keyOf` result for each tool. Both lists have the same order. */
  readonly names: readonly (readonly string[])[];
  readonly keys: readonly string[];
  /** Maps a tool's key to the parameters that can perform an action. Only tools with a schema have an entry. */
  readonly parameters: ReadonlyMap<string, FoundParameters>;
  /** Whether at least one tool is known to perform an action that a rule names. */
  readonly hasRecognized: boolean;
  /** Whether the request forces a specific tool. */
  readonly isForced: boolean;
};

export const NO_TOOLS = readToolSet('', [], false, []);

/** Reads the schemas of the tools that an agent offers in one request. */
export function readToolSet(
  agent: string,
  offers: readonly Offer[],
  isForced: boolean,
  actions: readonly ToolAction[],
): ToolSet {
  const own = offers.filter(({ isRunByProvider }) => !isRunByProvider);
  const parameters = new Map<string, FoundParameters>();
  for (const { names, schema, description } of own) {
    if (schema === undefined) continue;
    // Different namespaces may contain tools with the same name.
    const key = keyOf(agent, names);
    const known = parameters.get(key);
    const found = findActionParameters({ name: names[0] ?? '', description, schema }, known?.parameters);
    parameters.set(key, known?.isComplete === false ? { ...found, isComplete: false } : found);
  }
  const names = own.map((offer) => offer.names);
  const hasRecognized = names.some((toolNames) =>
    canPerform({ toolNames, actionParameters: parameters.get(keyOf(agent, toolNames))?.parameters }, actions),
  );
  return {
    names,
    keys: names.map((each) => keyOf(agent, each)),
    parameters,
    hasRecognized,
    isForced,
  };
}

/**
 * Reads the parameters that one call uses, from a schema that is too large to read whole. Returns 'unread' if even that
 * part is too large, or if `offers` do not have the schema.
 */
export function readUsedParameters(
  offers: readonly Offer[],
  names: readonly string[],
  args: JsonObject,
): readonly ActionParameter[] | 'unread' {
  const used = new Set<string>();
  const values: unknown[] = [args];
  for (const value of values)
    for (const [name, inner] of typeof value === 'object' ? Object.entries(value ?? {}) : []) {
      used.add(name);
      values.push(inner);
    }
  const found = offers
    .filter((offer) => offer.schema !== undefined && names.includes(offer.names.at(-1) ?? ''))
    .map(({ names: [name = ''], description, schema }) =>
      findActionParameters({ name, description, schema, used }),
    );
  const isRead = found.length > 0 && found.every(({ isComplete }) => isComplete);
  return isRead ? found.flatMap(({ parameters }) => parameters) : 'unread';
}
