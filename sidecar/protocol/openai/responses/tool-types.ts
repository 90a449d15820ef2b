// Tool and output item types in the Responses API. The Realtime API uses a subset.

import { type JsonObject, mapOf, textOf } from '../../json/json.ts';
import { type Classifier, OPENAI_TOOLS, toClassifier } from '../../tool-calls/tool-types.ts';

/** Perplexity's own tools, from `@perplexity-ai/perplexity_ai` 0.38.5. */
const PERPLEXITY_TOOLS = 'fetch_url finance_search people_search sandbox';

/** The results of Perplexity's sandbox. They have a `call_id`, but ask the agent to run nothing. */
const PERPLEXITY_RESULTS = `sandbox_apply_patch sandbox_edit_file sandbox_glob sandbox_grep sandbox_read_file
  sandbox_results sandbox_write_file share_file`;

export const runnerOfTool: Classifier = toClassifier({
  agent: 'function custom namespace computer computer_use_preview local_shell apply_patch',
  either: 'shell tool_search video_read',
  provider: `${OPENAI_TOOLS} ${PERPLEXITY_TOOLS}`,
});

export const runnerOfItem: Classifier = toClassifier({
  agent: 'function_call custom_tool_call computer_call local_shell_call apply_patch_call',
  either: 'shell_call tool_search_call video_read_call video_metadata_call',
  provider: `web_search_call file_search_call mcp_call code_interpreter_call image_generation_call clock_call
    multi_agent_call`,
  none: `message agent_message reasoning reasoning_deadline current_time_reminder compaction additional_tools program
    program_output mcp_list_tools mcp_approval_request mcp_approval_response tool_search_output function_call_output
    custom_tool_call_output computer_call_output local_shell_call_output apply_patch_call_output shell_call_output
    video_read_call_output video_metadata_call_output clock_call_output multi_agent_call_output
    configuration_update ${PERPLEXITY_RESULTS}`,
});

/** Whether a tool or call is a shell in one of the provider's containers. */
export function isHosted({ environment }: JsonObject): boolean {
  return textOf(mapOf(environment).type).startsWith('container');
}

/**
 * Whether the agent runs this tool. A tool of an unknown type is assumed to run at the provider, unless its definition
 * says otherwise.
 */
export function isAgentTool(tool: JsonObject): boolean {
  if (tool.type === 'shell') return !isHosted(tool);
  const runner = runnerOfTool(tool.type) ?? 'either';
  return runner === 'either' ? tool.execution === 'client' : runner === 'agent';
}

/**
 * Whether this item asks the agent to run something. If the item does not say who runs it, a `call_id` implies that the
 * agent must return a result.
 */
export function isCall(item: JsonObject): boolean {
  const runner = runnerOfItem(item.type);
  if (runner === 'agent' || item.type === 'shell_call') return !isHosted(item);
  if (runner !== 'either' && !isUnknownCall(item)) return false;
  return item.execution === 'client' || (item.execution !== 'server' && Boolean(item.call_id));
}

/** Whether this item looks like a call, and has a type that Flyball does not know. */
export function isUnknownCall({ type, call_id }: JsonObject): boolean {
  if (typeof type !== 'string' || runnerOfItem(type) !== undefined) return false;
  return type.endsWith('_call') || (Boolean(call_id) && !/_(?:output|result)$/.test(type));
}
