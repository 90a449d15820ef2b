// Infers from a tool's name and description how it uses its arguments.

import { MAX_DESCRIPTION_LENGTH, MAX_NAME_LENGTH } from './schema-reader.ts';
import { toSnakeCase } from './tool-words.ts';

/**
 * - runsShell: it runs shell commands, like `run_bash`.
 * - feedsShell: it writes to a shell or a process, like `write_bash`.
 * - reads: its arguments select what it returns, like `list_events`. It may run a command to do so.
 * - analyzes: it treats its arguments as plain text, like `explain_command`.
 */
export type Purpose = 'runsShell' | 'feedsShell' | 'reads' | 'analyzes' | 'unknown';

const SHELLS = 'shell|bash|sh|zsh|powershell|pwsh|terminal';
const RUNS = 'run|exec|execute';

/** Builds a pattern that matches a snake-case name if it contains one of the given alternatives as whole words. */
function anyWord(words: string): RegExp {
  return new RegExp(`(?:^|_)(?:${words})(?:_|$)`);
}

const RUNS_SHELL = anyWord(`(?:${RUNS})_(?:in_)?(?:${SHELLS})|(?:${SHELLS})_(?:${RUNS})`);
const SAYS_RUNS_SHELL =
  /^\W*(?:(?:use )?this (?:tool )?(?:to )?)?(?:run|execute)s? (?:\w+ ){0,3}(?:shell|bash|zsh|powershell|terminal) (?:command|script|code)/i;
const SHELL = anyWord(`${SHELLS}|tmux|pty|stdin`);
/** Matches "process" only as a noun. In a name such as `text_process` it is a verb. */
const PROCESS = /(?:^|(?:^|_)(?:with|to|start|run|spawn|write|send|manage|background)_)process$/;
const READS = anyWord('list|search|find|get|count|filter|query|read|show|view|fetch|lookup');
const ANALYZES = anyWord(
  'explain|review|analy[sz]e|describe|summari[sz]e|classify|lint|validate|parse|preview',
);
/** These words take precedence over words that suggest a read-only tool. */
const ACTS = anyWord(`${RUNS}|and|or|apply|edit|replace|write|manager?|send|delete|remove`);

export function purposeOf(name: string, description: unknown): Purpose {
  const full = name.slice(-MAX_NAME_LENGTH);
  // The name of an MCP server, as in `mcp__search__send`, does not imply that all of its tools are read-only.
  const [words, own] = [toSnakeCase(full), toSnakeCase(full.split('__').at(-1) ?? '')];
  if (typeof description === 'string' && SAYS_RUNS_SHELL.test(description.slice(0, MAX_DESCRIPTION_LENGTH)))
    return 'runsShell';
  if (RUNS_SHELL.test(words)) return 'runsShell';
  if (!ACTS.test(own) && ANALYZES.test(own)) return 'analyzes';
  if (!ACTS.test(own) && READS.test(own)) return 'reads';
  return SHELL.test(words) || PROCESS.test(own) ? 'feedsShell' : 'unknown';
}
