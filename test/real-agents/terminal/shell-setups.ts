// Makes Claude Code and Codex run commands, edit files and search for a scripted model.

import { call, type Script, say, type ToolCall } from '../../../examples/provider/script/script.ts';
import { CLAUDE_CODE, CODEX } from './agents.ts';
import { lastQuestionOf } from './workstation.ts';

const IMPORT = 'import "github.com/spf13/cobra" // not java.io';
/** The model copies it from the output of a command. */
const QUERY = 'spf13 cobra';

const inCodex = (tool: string, args: unknown): ToolCall =>
  call('exec', `text(await tools.${tool}(${JSON.stringify(args)}));`);

/** Each agent runs commands without its own confirmation, so that only Flyball asks. */
const SETUPS = [
  {
    agent: CLAUDE_CODE,
    line: 'claude --allowedTools Bash Write Edit WebSearch --permission-mode default',
    shell: (command: string): ToolCall => call('Bash', { command }),
    edits: (file_path: string): ToolCall[] => [
      call('Write', { file_path, content: `${IMPORT}\n` }),
      call('Edit', { file_path, old_string: IMPORT, new_string: `${IMPORT}\nfunc edited() {}` }),
    ],
    webSearch: [call('ToolSearch', { query: 'select:WebSearch' }), call('WebSearch', { query: QUERY })],
  },
  {
    agent: CODEX,
    line: 'codex --search --sandbox danger-full-access --ask-for-approval never',
    shell: (cmd: string): ToolCall => inCodex('exec_command', { cmd }),
    edits: (path: string): ToolCall[] =>
      [`Add File: ${path}\n+${IMPORT}`, `Update File: ${path}\n@@\n ${IMPORT}\n+func edited() {}`].map(
        (patch) => inCodex('apply_patch', `*** Begin Patch\n*** ${patch}\n*** End Patch`),
      ),
    webSearch: [inCodex('web__run', { search_query: [{ q: QUERY }] })],
  },
];

export function findShellSetup(name: string | undefined): (typeof SETUPS)[number] {
  const setup = SETUPS.find(({ agent }) => agent.name === name);
  if (setup === undefined) throw new Error(`no agent is named "${name}"`);
  return setup;
}

/** The model makes the calls for the id of each question, and fills the window with text before each call. */
export function toCallScript(callsFor: (id: string) => ToolCall[]): Script {
  return (conversation) => {
    const id = lastQuestionOf(conversation) ?? 'none';
    const history = JSON.stringify(conversation.entries);
    const calls = callsFor(id);
    const at = calls.findIndex((_, step) => !history.includes(`working-${id}-${step}`));
    const next = calls[at];
    const isOffered = conversation.tools.some((name) => name.split('.').at(-1) === next?.name);
    return next && isOffered ? [say(`working-${id}-${at}\n\n`.repeat(40)), next] : [say(`reply-${id}`)];
  };
}
