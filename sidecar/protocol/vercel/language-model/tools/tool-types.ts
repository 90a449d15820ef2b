// The provider-defined tools of the AI SDK, and the parts of its responses.

import { textOf } from '../../../json/json.ts';
import { type Classifier, toClassifier } from '../../../tool-calls/tool-types.ts';

const runnerOfKind = toClassifier({
  agent: 'bash text_editor computer computer_toolset memory wait apply_patch custom local_shell',
  either: 'shell tool_search video_read',
  provider: `advisor code_execution code_interpreter file_search image_generation mcp programmatic_tool_calling
    tool_search_bm25 tool_search_regex web_fetch web_search web_search_preview browserbase_fetch browserbase_search
    deepseek_fetch deepseek_search exa_search parallel_search perplexity_search tako_search`,
});

/** The id of a provider-defined tool without its vendor and its version: `bash` for `anthropic.bash_20250124`. */
export function kindOf(id: unknown): string {
  return textOf(id).replace(/^[^.]*\.|_\d{8}$/g, '');
}

/** Classifies a provider-defined tool by its id. */
export const runnerOfTool: Classifier = (id) => runnerOfKind(kindOf(id));

export const runnerOfPart: Classifier = toClassifier({
  either: 'tool-call tool-input-start',
  none: 'tool-input-delta tool-input-end tool-result tool-approval-request',
});
