// The types of tools and of content blocks in the Messages API.

import { textOf } from '../../json/json.ts';
import { type Classifier, toClassifier } from '../../tool-calls/tool-types.ts';

const runnerOfFamily = toClassifier({
  // Compatible servers also accept `function`.
  agent: 'custom function bash text_editor computer memory wait browser_toolset computer_toolset',
  provider: `web_search web_fetch code_execution advisor tool_search_tool_bm25 tool_search_tool_regex mcp_toolset`,
});

/** Strips the version date from a tool type. */
export function withoutVersion(type: unknown): string {
  return textOf(type).replace(/_\d{8}$/, '');
}

/** Classifies who runs a tool. All versions of a tool have the same runner. */
export const runnerOfTool: Classifier = (type) => runnerOfFamily(withoutVersion(type));

export const runnerOfBlock: Classifier = toClassifier({
  agent: 'tool_use',
  provider: 'server_tool_use mcp_tool_use',
  none: `text thinking redacted_thinking compaction fallback container_upload mcp_tool_listing mcp_tool_result
    advisor_tool_result web_search_tool_result web_fetch_tool_result tool_search_tool_result code_execution_tool_result
    bash_code_execution_tool_result text_editor_code_execution_tool_result`,
});
