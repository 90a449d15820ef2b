// The tools with which coding agents work on their own machine, apart from shells.

import type { Call } from '../call/call.ts';
import { type Arguments, textsOf } from './argument-values.ts';
import { toSnakeCase, wordsIn } from './tool-words.ts';

/**
 * - local: it reads local files, or keeps the agent's plan, so its arguments stay on the machine.
 * - edit: it writes a local file.
 * - delegation: it hands a prompt to a model of the same agent, whose own calls are then checked.
 */
export type AgentToolKind = 'local' | 'edit' | 'delegation';

const NAMES: Readonly<Record<AgentToolKind, string>> = {
  local: `read read_file read_files read_many_files read_text_file notebook_read view view_image grep grep_files
    grep_search glob file_search search_files search_file_content codebase_search ls list list_dir list_directory
    list_files lsp todo_write todowrite write_todos update_plan enter_plan_mode exit_plan_mode task_create task_update
    task_output task_stop kill_shell ask_user_question`,
  edit: `write write_file write_to_file edit edit_file multi_edit multiedit notebook_edit replace replace_in_file
    search_replace str_replace str_replace_editor str_replace_based_edit_tool apply_patch`,
  delegation: 'task agent skill spawn_agent send_input wait_agent resume_agent close_agent',
};

const KINDS = new Map(
  (['local', 'edit', 'delegation'] as const).flatMap((kind) =>
    wordsIn(NAMES[kind]).map((name) => [name, kind] as const),
  ),
);

const MAX_NAME_LENGTH = 64;
/** Some clients put the name of the MCP server for local files before its tools. */
const FILE_SERVER = /^(?:filesystem|file_system|fs)_/;

/** Returns the kind of the call's tool, or undefined for any other tool. An HTTP call has left the machine already. */
export function agentToolKindOf(call: Pick<Call, 'kind' | 'tool' | 'toolNames'>): AgentToolKind | undefined {
  if (call.kind !== 'Tool' || call.tool.length > MAX_NAME_LENGTH) return undefined;
  const kind = KINDS.get(toSnakeCase(call.tool).replace(FILE_SERVER, ''));
  // What an MCP server does with a prompt is not checked.
  return kind === 'delegation' && call.toolNames.some((name) => name.startsWith('mcp__')) ? undefined : kind;
}

/** Returns the path that an edit tool writes, or undefined if the arguments name none. */
export function editedPathOf({
  file_path,
  filePath,
  path,
  notebook_path,
  target_file,
}: Arguments): string | undefined {
  return textsOf([file_path, filePath, path, notebook_path, target_file])[0];
}

/** Returns the patches among the arguments of an edit tool. */
export function patchesOf({ input, patch, patchText }: Arguments): string[] {
  return textsOf([input, patch, patchText]);
}

/** Returns every path that an edit tool writes, including those in a patch in the format of `apply_patch`. */
export function editedPathsOf(args: Arguments): string[] {
  return [
    ...textsOf([editedPathOf(args)]),
    ...patchesOf(args).flatMap(
      (patch) => patch.match(/(?<=^\*\*\* (?:Add File|Update File|Move to): ).+/gm) ?? [],
    ),
  ];
}
