// Supports Anthropic's toolsets, such as the browser. One entry in `tools` declares a family of actions. A call has the
// action as its name, and the family in `toolset_name`.

import { type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import type { OfferFilter, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { withoutVersion } from '../tool-types.ts';
import { TOOLSET_ACTIONS } from './toolset-actions.ts';

/** Returns the toolset family for a tool type, or undefined if the tool is not a toolset. */
export function familyOf(type: unknown): string | undefined {
  return /^(.+)_toolset$/.exec(withoutVersion(type))?.[1];
}

/**
 * Adds the toolset family to an action call. `action` is added to its arguments, as in the older `computer` tool, so
 * that one rule covers both. The actions of a family form a sequence, because the SDK also skips the remaining actions
 * after one fails.
 */
export function toActionCall(call: ToolCall, family: string): ToolCall {
  const action = textOf(call.part.name);
  return {
    ...call,
    names: namesOf(action, family),
    args: call.args && { ...call.args, action },
    sequence: family,
  };
}

/** Disables the actions that `keeps` rejects. Returns undefined if none is left. */
export function narrowActions(
  toolset: JsonObject,
  family: string,
  keeps: OfferFilter,
): JsonObject | undefined {
  const actions = TOOLSET_ACTIONS.get(textOf(toolset.type));
  // Leave an unknown toolset version unchanged, because the API rejects action names that a version does not support.
  // Rules still apply to its calls.
  if (actions === undefined) return toolset;
  const configs = mapOf(toolset.configs);
  const enabled = Object.keys(actions).filter((action) => mapOf(configs[action]).enabled ?? actions[action]);
  const denied = enabled.filter(
    (action) => !keeps({ names: namesOf(action, family), isRunByProvider: false }, false),
  );
  if (denied.length === 0) return toolset;
  if (denied.length === enabled.length) return undefined;
  const disabled = denied.map((action) => [action, { ...mapOf(configs[action]), enabled: false }]);
  return { ...toolset, configs: { ...configs, ...Object.fromEntries(disabled) } };
}

function namesOf(action: string, family: string): string[] {
  return [action, family, `${family}.${action}`];
}
